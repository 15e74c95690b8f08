/**
 * Streams carry typed values from producers to consumers. Delivery is at most once and in order for each pair, with
 * backpressure.
 *
 * A node that produces a stream advertises it in its catalog entry. A consumer selects producers by tags and rules,
 * dials each of them, and is admitted or rejected (`src/matching`). Then the values flow (`delivery/`).
 *
 * The path of a value, from `producer.send` to `consumer.receive`:
 *
 * 1. `ProducerHandle`: is this handle open? Holds a value that has to wait.
 * 2. `LocalProducer`: checks the schema, and keeps the order of the values that wait.
 * 3. `Fanout`: finds the consumers by `matches`, and encodes the value once into the chunk of each `Substream`.
 *    `EarlyValues` keeps the first values for as long as `FirstConsumers` expects more consumers.
 * 4. `ConsumerQueue`: the queue of one consumer. When it is full, `lagging` decides.
 * 5. The link, or a local link on the same node.
 * 6. `LocalConsumer`: reads a link only while there is room.
 * 7. `StreamDecoder`: decodes the value, checks the schema, and counts the values that were missed.
 * 8. `Inbox`: the queue of the consuming application, which `ConsumerHandle` reads.
 *
 * The matching cores and `delivery/` are pure. `LocalProducer` and `LocalConsumer` drive them, and `StreamRegistry`
 * opens both. docs/internals/streams.md explains the design.
 */
export { haveSameContent } from "./compare-options.ts";
export type { StreamContext, StreamCounters } from "./context.ts";
export {
  checkRuntime,
  checkValue,
  defineStream,
  encodeValue,
  readValue,
  runtimeOf,
  type StreamRuntime,
} from "./define.ts";
export { BatchBufferPool, ConsumerQueue, ValueBatchWriter } from "./delivery/index.ts";
export { encodeAccept, OUR_SECTIONS, STREAM_FRAME, STREAM_PROTOCOL } from "./messages.ts";
export { StreamRegistry, type StreamsOptions } from "./registry.ts";
export { SendQueue } from "./send-queue.ts";
export { ReaderStall } from "./stream-stalls.ts";
export type {
  Channel,
  Consumer,
  ConsumerOptions,
  Lagging,
  Message,
  Producer,
  ProducerOptions,
  StreamDefinition,
  Streams,
  StreamWhen,
} from "./types.ts";
