/**
 * Moves values from a producer to its consumers. `Fanout` encodes and queues them at the producer; `StreamDecoder`
 * decodes them and `Inbox` queues them at the consumer. Everything here is pure: links are passed in as ports.
 */

export { BatchBufferPool } from "./batch-buffer-pool.ts";
export { ConsumerQueue } from "./consumer-queue.ts";
export { EarlyValues } from "./early-values.ts";
export { Fanout, type Subscriber, type ValueFunctions } from "./fanout.ts";
export { Inbox } from "./inbox.ts";
export { InvalidValue, SavedProgress, StreamDecoder } from "./stream-decoder.ts";
export { ValueBatchWriter } from "./value-batch.ts";
