import { eventStream } from "mosaik/http";

export default defineEventHandler(async (event) => {
  const { live } = await cluster();
  // If the handler returned the stream, Nuxt would notice neither a slow browser nor one that has left.
  await eventStream(live.subscribe("home"), ({ value }) => value).sendTo(event.node.res);
});
