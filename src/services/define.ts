import { badOption, checkBoolean, checkFields, checkName, kindOf, type Options } from "../env/index.ts";
import type { Schema } from "../wire/index.ts";
import type { ServiceDefinition } from "./types.ts";

/** The checked content of a `ServiceDefinition`. */
export interface ServiceRuntime {
  readonly name: string;
  readonly request: Schema<unknown> | undefined;
  readonly reply: Schema<unknown> | undefined;
  readonly idempotent: boolean;
}

// A global symbol, because a definition may come from another copy of the package, such as that of a dependency.
const RUNTIME = Symbol.for("mosaik.service/1");

/**
 * Defines a function that other nodes can call. The fields that a schema strips are not sent. Peers that use the same
 * name share the same service.
 *
 * @example
 * const Quotes = defineService<{ item: string }, number>("quotes");
 * network.services.serve(Quotes, ({ item }) => fetchPrice(item));
 *
 * @param name - at most 256 bytes
 * @param options.request - validates a request at the caller and again at the server, whose handler receives the
 * schema's output. Must be synchronous
 * @param options.reply - validates a reply at the server and again at the caller, which receives the schema's output.
 * Must be synchronous
 * @param options.idempotent - true if a call may safely run more than once. A call is then repeated, at most twice, if
 * its connection breaks or its server is unresponsive
 * @throws `bad-option`
 */
export function defineService<Request, Reply = void, In = Request, ReplyIn = Reply>(
  name: string,
  // With explicit type arguments `ReplyIn` is not inferred, and a schema with a wider input must still fit.
  options: Options<{
    request: Schema<Request, In>;
    reply: Schema<Reply, ReplyIn> | Schema<Reply>;
    idempotent: boolean;
  }> = {},
): ServiceDefinition<Request, Reply, In, ReplyIn> {
  checkName("name", name);
  if (Object(options) === options && "~standard" in options) {
    throw badOption("options", "must be an object; pass schemas as `{ request, reply }`");
  }
  checkFields(options, "options", ["request", "reply", "idempotent"]);
  const { request, reply, idempotent = false } = options;
  for (const [option, schema] of Object.entries({ request, reply })) {
    if (schema !== undefined && typeof schema?.["~standard"]?.validate !== "function") {
      throw badOption(option, `must be a Standard Schema, got ${kindOf(schema)}`);
    }
  }
  checkBoolean("idempotent", idempotent);
  const runtime: ServiceRuntime = { name, request, reply, idempotent };
  return Object.freeze(Object.defineProperty({ name }, RUNTIME, { value: runtime }));
}

/** @throws `bad-option` if `defineService` did not create the definition */
export function runtimeOf(service: unknown): ServiceRuntime {
  const runtime: unknown = typeof service === "object" && service !== null ? Reflect.get(service, RUNTIME) : undefined;
  if (runtime !== undefined) return runtime as ServiceRuntime;
  throw badOption(
    "service",
    `must come from \`defineService\`, such as \`defineService("quote")\`, got ${kindOf(service)}`,
  );
}
