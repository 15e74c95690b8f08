// A measured process. It creates objects and calls their methods on IPC requests from its parent, and exits with the parent.
import { operationsDone, takeP99Us } from "./measure.mjs";

const parts = [];
const KINDS = { make, call, usage };

process.on("message", async ({ id, type, args }) => {
  try {
    answer({ id, result: await KINDS[type](...args) });
  } catch (error) {
    answer({ id, error: error?.stack ?? String(error) });
  }
});
// The process ends by `exit`, so that it writes its CPU profile.
process.on("disconnect", () => process.exit(0));

async function make(module, name, options) {
  const exported = await import(`./${module}.mjs`);
  const part = new exported[name](options);
  await part.start?.();
  return parts.push(part) - 1;
}

function call(part, method, args) {
  return parts[part][method](...args);
}

function usage() {
  const { user, system } = process.cpuUsage();
  return { processorUs: user + system, operations: operationsDone(), p99Us: takeP99Us() };
}

/** Answers a request, unless the parent is gone. */
function answer(reply) {
  if (process.connected) process.send(reply, () => {});
}
