import { badOption, checkFields, checkName, LIMITS, type Options } from "../env/index.ts";
import { checkRuntime, defineStream, runtimeOf, type StreamRuntime } from "../streams/index.ts";
import type { Codec, Schema } from "../wire/index.ts";
import type { TopicDefinition } from "./types.ts";

// A global symbol, because a definition may come from another copy of the package, such as that of a dependency.
const RUNTIME = Symbol.for("mosaik.topic/1");

/** Metrics and inspection list a topic as a stream, with this prefix before its name. */
export const STREAM_PREFIX = "topic:";

/**
 * Defines a topic, which is a family of pub/sub channels with one value type. Peers that use the same name share the
 * same topic.
 *
 * @example
 * const chat = network.topics.open(defineTopic<string>("chat"));
 * await chat.publish("room/42", "hello");
 *
 * @param name - at most 250 bytes
 * @param options.schema - validates a value at the publisher and again at each subscribing node, which receives the
 * schema's output. The fields that it strips are not sent. Must be synchronous
 * @param options.codec - default: MessagePack for plain data. All nodes must use codecs with the same name
 * @throws `bad-option`
 */
export function defineTopic<In = unknown, Out = In>(
  name: string,
  options: Options<{ schema: Schema<Out, In>; codec: Codec<In> }> = {},
): TopicDefinition<In, Out> {
  checkName("name", name, LIMITS.nameBytesMax - STREAM_PREFIX.length);
  const stream = defineStream<In, Out, never>(name, options);
  checkFields(options, "options", ["schema", "codec"]);
  const runtime: StreamRuntime = { ...runtimeOf(stream), kind: "topic" };
  return Object.freeze(Object.defineProperty({ name }, RUNTIME, { value: runtime }));
}

/** @throws `bad-option` if `defineTopic` did not create the definition */
export function runtimeOfTopic(topic: unknown): StreamRuntime {
  const runtime: unknown = Reflect.get(Object(topic), RUNTIME);
  if (runtime === undefined) throw badOption("topic", 'must come from `defineTopic`, such as `defineTopic("chat")`');
  return checkRuntime("topic", runtime as StreamRuntime);
}
