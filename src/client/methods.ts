import { groupOfJob, JOB_GROUP, type KindMethods, METHODS } from "../collections/index.ts";
import {
  allowUnhandled,
  assertOutsideRepeatableCallback,
  badOption,
  type Deadline,
  isClosedOrAborted,
} from "../env/index.ts";
import { checkOptions, isObject, TIMEOUT_MS } from "./checks.ts";
import type { ClientConnection } from "./connection.ts";
import { defined, encode } from "./protocol.ts";

// A client knows only a collection's name, so it offers the methods of every kind, and the gateway rejects the wrong
// ones.
export const READS = new Set<string>();
/**
 * Each write, with the first argument that can be its options. The arguments before it are data, whatever they look
 * like.
 */
export const WRITES: Record<string, number> = {};
for (const { reads, pages, keyWrites, writes } of Object.values<KindMethods>(METHODS)) {
  for (const name of Object.keys({ ...reads, ...pages })) READS.add(name);
  for (const [name, arity] of Object.entries({ ...keyWrites, ...writes }))
    WRITES[name] = Math.min(arity, WRITES[name] ?? arity);
}

/** As on a member, a call that fails only because it was closed or aborted is not an unhandled rejection. */
export function publicMethod<Input extends unknown[], R>(
  run: (...input: Input) => Promise<R>,
): (...input: Input) => Promise<R> {
  return (...input) => {
    assertOutsideRepeatableCallback();
    return allowUnhandled(run(...input), (input.at(-1) as Deadline)?.signal, isClosedOrAborted);
  };
}

/** The last argument, if it may be options that the client has to handle. */
export function localOptions(method: string, input: readonly unknown[]): Record<string, unknown> | undefined {
  const last = input.at(-1);
  const mayBeOptions = input.length > (WRITES[method] ?? 1) && isObject(last);
  return mayBeOptions && ("signal" in last || "timeoutMs" in last || "lease" in last || lacksPosition(last))
    ? last
    : undefined;
}

/** A missing entry has no position, and that must not make a write unconditional. */
export function lacksPosition(options: { readonly ifPosition?: unknown }): boolean {
  return "ifPosition" in options && options.ifPosition === undefined;
}

/** @throws `bad-option` */
export function checkPosition(options: object): void {
  if (lacksPosition(options)) throw badOption("ifPosition", "is undefined: write `entry?.position ?? 0`, or omit it");
}

/** `set("a", { timeoutMs: 5 })` passes options to a cell, but a value to a map. */
export function isAmbiguous(method: string, input: readonly unknown[]): boolean {
  return method === "set" && input.length === 2 && !isObject(input[0]);
}

/**
 * Separates what the gateway gets from the call's deadline.
 *
 * @throws `bad-option`, `not-encodable`
 */
export function encodeWrite(
  connection: ClientConnection,
  name: string,
  method: string,
  given: readonly unknown[],
): [text: string, deadline: Deadline] {
  const input = method === "add" ? withGroupsInAfter(given) : given;
  // Without its prefix, `clear` would delete everything.
  if (method === "clear" && "prefix" in Object(input[0]) && !(input[0] as { prefix?: string }).prefix)
    throw badOption("prefix", "must not be empty");
  const options = localOptions(method, input);
  if (!options) return [encode(name, method, ...input), {}];
  checkPosition(options);
  const { signal, timeoutMs, lease, ...rest } = options;
  const deadline = checkOptions({ signal, timeoutMs }, { signal: true, timeoutMs: TIMEOUT_MS }) as Deadline;
  // The gateway rejects an unknown option, even if it is undefined.
  const sent = { ...rest, ...defined({ lease: claimOf(connection, lease) }) };
  const last = Object.keys(sent).length > 0 || method === "touch" ? [sent] : [];
  return [encode(name, method, ...input.slice(0, -1), ...last), deadline];
}

/** Encoding leaves out the group that the result of `add` remembers. */
function withGroupsInAfter(input: readonly unknown[]): readonly unknown[] {
  const options = input[1];
  if (!isObject(options) || !Array.isArray(options["after"])) return input;
  const after = options["after"].map((job) =>
    groupOfJob(job) === undefined ? job : { ...job, [JOB_GROUP]: groupOfJob(job) },
  );
  return input.with(1, { ...options, after });
}

/**
 * How a fenced write names its lease.
 *
 * @throws `bad-option`
 */
export function claimOf(connection: ClientConnection, lease: unknown): object | undefined {
  const claim = connection.leases.get(lease as object);
  if (!claim && lease !== undefined) throw badOption("lease", "must be a lease of this client");
  return claim?.();
}
