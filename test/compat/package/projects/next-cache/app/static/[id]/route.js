import { stamp } from "../../../stamp.js";

export const dynamic = "force-static";

export async function GET(_request, { params }) {
  return new Response(await stamp(`static ${(await params).id}`));
}
