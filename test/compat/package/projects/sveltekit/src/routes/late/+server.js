// A visit that is still in flight when the shutdown starts.
import { once } from "node:events";
import { setImmediate } from "node:timers/promises";
import { GET as visit } from "../+server.js";

export async function GET() {
  console.log("waiting for SIGTERM");
  await once(process, "SIGTERM");
  await setImmediate();
  return visit();
}
