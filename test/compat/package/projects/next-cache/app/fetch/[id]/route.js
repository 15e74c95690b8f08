export async function GET(_request, { params }) {
  const url = `${process.env.UPSTREAM}/${(await params).id}`;
  return new Response(await (await fetch(url, { cache: "force-cache", next: { tags: ["prices"] } })).text());
}
