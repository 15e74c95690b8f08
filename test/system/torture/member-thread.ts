/** A process that runs `member.ts` in a worker thread, and passes messages between it and the harness. */
import { Worker } from "node:worker_threads";

const worker = new Worker(new URL("member.mjs", import.meta.url), { argv: process.argv.slice(2) });
worker.on("message", (message) => process.send?.(message));
worker.on("exit", (code) => {
  process.exitCode = code;
  process.channel?.unref();
});
process.on("message", (message) => worker.postMessage(message));
// A member must not outlive its harness.
process.on("disconnect", () => process.exit(0));
