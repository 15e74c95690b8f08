import { cluster } from "../lib/server/cluster.js";

export async function GET() {
  const { visits, changes } = await cluster();
  const { result } = await visits.increment("home");
  await changes.publish("home", result).catch(console.warn); // the visit is counted even if this fails
  return Response.json({ visits: result });
}
