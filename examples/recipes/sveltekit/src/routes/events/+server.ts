import { eventStream } from "mosaik/http";
import { cluster } from "../../lib/server/cluster.js";

export async function GET() {
  const { live } = await cluster();
  return eventStream(live.subscribe("home"), ({ value }) => value);
}
