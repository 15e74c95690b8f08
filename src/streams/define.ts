import {
  badOption,
  checkFields,
  checkName,
  checkSynchronous,
  LIMITS,
  MosaikError,
  mosaikError,
  type Options,
} from "../env/index.ts";
import {
  BytePool,
  type ByteReader,
  ByteWriter,
  type Codec,
  checkCodec,
  type InlineCodec,
  inlineCodec,
  inlineMessagePack,
  omitStrippedFields,
  parseWithSchema,
  type Schema,
  type ValueForm,
} from "../wire/index.ts";
import type { StreamDefinition } from "./types.ts";

/** The checked content of a `StreamDefinition`. */
export interface StreamRuntime {
  readonly name: string;
  /** What error messages call it. Default: a stream. */
  readonly kind?: "stream" | "topic";
  readonly codec: InlineCodec<unknown>;
  readonly schema: Schema<unknown> | undefined;
  readonly matches: ((value: unknown, criteria: unknown) => boolean) | undefined;
  /** Each stream has its own, so that its queued values keep no garbage of a busier one in memory. */
  readonly pool: BytePool;
}

// A global symbol, because a definition may come from another copy of the package, such as that of a dependency.
const RUNTIME = Symbol.for("mosaik.stream/1");

/**
 * Defines a stream, which carries typed values from producers to consumers on any node. Peers that use the same name
 * share the same stream.
 *
 * @example
 * const Orders = defineStream<{ item: string }>("orders");
 * for await (const order of network.streams.consume(Orders)) console.log(order.item);
 *
 * @param name - at most `LIMITS.nameBytesMax` (256) bytes
 * @param options.schema - validates a value at the producer and again at each consumer, which receives the schema's
 * output. The fields that it strips are not sent. Must be synchronous
 * @param options.codec - default: MessagePack for plain data. Producer and consumer must use codecs with the same name
 * @param options.matches - runs at the producer, once for each distinct criteria of its consumers. Criteria come from
 * peers, so they are untrusted. If it throws, the value does not match, and the first error is logged. Must be
 * synchronous
 * @throws `bad-option`
 */
export function defineStream<In = unknown, Out = In, Criteria = undefined>(
  name: string,
  options: Options<{
    schema: Schema<Out, In>;
    codec: Codec<In>;
    matches: (value: NoInfer<In>, criteria: Criteria) => boolean;
  }> = {},
): StreamDefinition<In, Out, Criteria> {
  checkName("name", name);
  if (Object(options) === options && "~standard" in options) {
    throw badOption("options", "must be an object; pass a schema as `{ schema }`");
  }
  checkFields(options, "options", ["schema", "codec", "matches"]);
  const { schema, codec, matches } = options;
  if (schema !== undefined && typeof schema?.["~standard"]?.validate !== "function") {
    throw badOption("schema", "must be a Standard Schema");
  }
  if (codec !== undefined) checkCodec("codec", codec);
  if (matches !== undefined) checkSynchronous("matches", matches);
  const runtime: StreamRuntime = {
    name,
    codec: codec === undefined ? inlineMessagePack : (inlineCodec(codec) as InlineCodec<unknown>),
    schema,
    matches: matches as StreamRuntime["matches"],
    pool: new BytePool(),
  };
  const definition: StreamDefinition<In, Out, Criteria> = { name };
  Object.defineProperty(definition, RUNTIME, { value: runtime, enumerable: false });
  return Object.freeze(definition);
}

/** @throws `bad-option` if `defineStream` did not create the definition */
export function runtimeOf(stream: StreamDefinition<never, unknown, never>): StreamRuntime {
  const runtime: unknown = typeof stream === "object" && stream !== null ? Reflect.get(stream, RUNTIME) : undefined;
  if (runtime === undefined)
    throw badOption("stream", 'must come from `defineStream`, such as `defineStream("orders")`');
  return checkRuntime("stream", runtime as StreamRuntime);
}

/** @throws `bad-option` if a copy of 0.8.0 or earlier has made it, which has no `pool` */
export function checkRuntime(option: string, runtime: StreamRuntime): StreamRuntime {
  if (runtime.pool !== undefined) return runtime;
  const fix = "upgrade the dependency that defines it, so that `npm ls mosaik` shows one version";
  throw badOption(option, `\`${runtime.name}\` comes from an older copy of mosaik: ${fix}`);
}

/**
 * Checks a value, and returns what is sent: the value without the fields that the schema strips.
 *
 * @throws `schema-rejected`, `not-encodable`
 */
export function checkValue({ name, kind = "stream", schema }: StreamRuntime, value: unknown): unknown {
  if (schema === undefined) return value;
  return omitStrippedFields(schema, value, parseWithSchema(schema, value, `a value of ${kind} \`${name}\``));
}

/**
 * Wraps `matches` for criteria that peers chose. If `matches` throws, the value does not match.
 * @param onProblem - called with the first error
 */
export function matcherOf({ matches }: StreamRuntime, onProblem: (cause: unknown) => void): StreamRuntime["matches"] {
  if (matches === undefined) return undefined;
  let isReported = false;
  return (value, criteria) => {
    try {
      return matches(value, criteria);
    } catch (cause) {
      if (!isReported) onProblem(cause);
      isReported = true;
      return false;
    }
  };
}

/**
 * Appends the encoded value. If this fails, the writer is unchanged.
 *
 * @throws `not-encodable`, `too-large`
 */
export function writeValue({ name, kind = "stream", codec }: StreamRuntime, writer: ByteWriter, value: unknown): void {
  const { length: start, valueFormSeen } = writer;
  const hidden = { rejected: [value] };
  try {
    codec.write(writer, value);
  } catch (cause) {
    writer.truncate(start);
    const message = `a value of ${kind} \`${name}\` cannot be encoded${reasonOf(value, cause)}`;
    throw mosaikError("not-encodable", message, { outcome: "not-applied", hidden, cause });
  }
  const bytes = writer.length - start;
  const bytesMax = LIMITS.streamValueBytesMax;
  if (bytes <= bytesMax) return;
  writer.truncate(start).valueFormSeen = valueFormSeen;
  const message = `a value of ${kind} \`${name}\` is too large: got ${bytes} bytes, but the limit is ${bytesMax}`;
  throw mosaikError("too-large", message, { outcome: "not-applied", details: { bytesMax }, hidden });
}

/**
 * The part of a codec's error that may be shown. A custom codec's error may contain the value, which is secret; ours
 * reports only where the problem is.
 */
function reasonOf(value: unknown, cause: unknown): string {
  if (value instanceof Promise) return ": it is a promise, so await it first";
  return MosaikError.is(cause, "not-encodable") ? `: ${cause.message.replace(" (not-encodable)", "")}` : "";
}

/**
 * Decodes a value of `bytes` bytes, in any form.
 *
 * @throws what the codec throws
 */
export function readValue({ codec, pool }: StreamRuntime, reader: ByteReader, bytes: number): unknown {
  reader.pool = pool;
  reader.valueForm = 2;
  return codec.read(reader, bytes);
}

const WRITER_BYTES = 8 * 1024;
let idle: ByteWriter | undefined;

/** An encoded value outside of a frame. */
export interface EncodedValue {
  readonly bytes: Uint8Array;
  readonly form: ValueForm;
}

/** @throws `not-encodable`, `too-large` */
export function encodeValue(runtime: StreamRuntime, value: unknown): EncodedValue {
  // A getter of the value may send another value meanwhile, which then needs a separate writer.
  const writer = idle ?? new ByteWriter(WRITER_BYTES);
  idle = undefined;
  try {
    writer.valueForm = 2;
    writeValue(runtime, writer, value);
    const form = writer.valueFormSeen;
    return { bytes: writer.finishPooled(runtime.pool), form };
  } finally {
    idle = writer;
  }
}
