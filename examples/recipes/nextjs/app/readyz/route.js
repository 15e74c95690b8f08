/**
 * Copy this file to `app/livez/` if you need that path.
 */
import { cluster } from "../../cluster.js";

export async function GET(request) {
  return (await cluster()).health(request);
}
