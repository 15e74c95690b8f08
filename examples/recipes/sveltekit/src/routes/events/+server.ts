import { MosaikError } from "mosaik";
import { cluster } from "../../lib/server/cluster.js";

export async function GET() {
  const { live } = await cluster();
  const subscription = await live.subscribe("home").catch((error) => {
    // A browser reconnects after a stream has ended, but not after an error status.
    if (!MosaikError.is(error, "closed")) throw error;
  });
  const messages = subscription?.[Symbol.asyncIterator]();
  const events = new ReadableStream<string>({
    start: (stream) => stream.enqueue("data: connected\n\n"),
    async pull(stream) {
      const next = await messages?.next();
      if (next === undefined || next.done) stream.close();
      else stream.enqueue(`data: ${next.value.value}\n\n`);
    },
    cancel: () => subscription?.close(), // the browser has left
  });
  const headers = { "content-type": "text/event-stream", "cache-control": "no-store", "x-accel-buffering": "no" };
  return new Response(events.pipeThrough(new TextEncoderStream()), { headers });
}
