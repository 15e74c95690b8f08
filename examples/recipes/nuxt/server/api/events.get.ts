import { finished, Readable } from "node:stream";
import { MosaikError } from "mosaik";

export default defineEventHandler(async (event) => {
  const { live } = await cluster();
  const subscription = await live.subscribe("home").catch((error) => {
    // A browser reconnects after a stream has ended, but not after an error status.
    if (!MosaikError.is(error, "closed")) throw error;
  });
  finished(event.node.res, () => void subscription?.close()); // even if the browser has already left
  async function* events() {
    yield "data: connected\n\n";
    for await (const { value } of subscription ?? []) yield `data: ${value}\n\n`;
  }
  const headers = { "content-type": "text/event-stream", "cache-control": "no-store", "x-accel-buffering": "no" };
  setResponseHeaders(event, headers);
  return Readable.from(events());
});
