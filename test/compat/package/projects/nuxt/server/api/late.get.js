// A visit that is still in flight when the shutdown starts.
import { once } from "node:events";
import { setImmediate } from "node:timers/promises";
import visit from "./visits.get";

export default defineEventHandler(async (event) => {
  console.log("waiting for SIGTERM");
  await once(process, "SIGTERM");
  await setImmediate();
  return visit(event);
});
