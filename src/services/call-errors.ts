import { describePeer } from "../discovery/index.ts";
import { type ErrorDetails, LIMITS, type MosaikError, mosaikError } from "../env/index.ts";
import { type PeerId, UniqueId } from "../identity/index.ts";
import { asyncSchemaHint, DecodeError, plainIssue } from "../wire/index.ts";
import type { ServiceContext } from "./context.ts";
import { FAILURE, MESSAGE, type MessageReader } from "./messages.ts";
import type { OutgoingCall } from "./outgoing-call.ts";

type Reason = ErrorDetails["no-server"]["reason"];

const NO_SERVER: Readonly<Record<Reason, string>> = {
  none: "no server is reachable; check that a node serves it, and that `bootstrap` is correct",
  busy: "the servers are at capacity; add servers, raise their `concurrency`, or look for handlers that never return",
  "not-allowed":
    "this client does not match the servers' `require`, or no server matches this client's; check tags and tickets, and the network's `maxRttMs` on both nodes",
};

const FAILURES: Readonly<Record<number, string>> = {
  [FAILURE.replyTooLarge]: `the reply is larger than ${LIMITS.callValueBytesMax} bytes`,
  [FAILURE.replyInvalid]: "the reply does not match its schema",
  [FAILURE.replyNotEncodable]: "the reply cannot be encoded",
  [FAILURE.repliesUnread]: "too many replies were waiting to be sent, so make fewer calls at a time",
};

export function noServer({ service }: ServiceContext, reason: Reason, to: PeerId | undefined): MosaikError {
  const why =
    reason === "none" && to !== undefined
      ? `the node in \`to\` (${UniqueId.short(to)}) is unreachable or does not serve it; use an id from \`client.servers\`, or omit \`to\``
      : NO_SERVER[reason];
  const message = `no server took the call to \`${service.name}\` before its deadline: ${why}`;
  return mosaikError("no-server", message, { outcome: "not-applied", details: { reason } });
}

/** For a call that waited because the client was offline, although it had servers. */
export function tooFewServers({ service }: ServiceContext, count: number): MosaikError {
  const message = `no server took the call to \`${service.name}\` before its deadline: the client's ${count} servers do not meet its \`onlineWhen\`; start more servers, or relax that rule`;
  return mosaikError("no-server", message, { outcome: "not-applied", details: { reason: "none" } });
}

export function noReply(context: ServiceContext, peer: PeerId, why: string, cause?: unknown): MosaikError {
  const message = `${describe(context, peer)} got no reply because ${why}; it may have run`;
  return mosaikError("no-reply", message, { outcome: "unknown", details: { peer }, cause });
}

/**
 * The error for a `failed`, `invalid` or `rejected` message.
 *
 * @throws DecodeError
 */
export function errorOf(
  context: ServiceContext,
  peer: PeerId,
  call: OutgoingCall,
  message: MessageReader,
): MosaikError {
  const what = describe(context, peer);
  const isRepeat = call.lostAt !== undefined;
  if (message.type === MESSAGE.failed) {
    const text = `${what} failed: ${FAILURES[message.number] ?? "the handler threw"}; see the log of that node`;
    return mosaikError("call-failed", text, { outcome: "unknown", details: { peer } });
  }
  const value = message.value();
  if (!Array.isArray(value)) throw new DecodeError("the value of an error must be an array");
  if (message.type === MESSAGE.invalid) {
    if (!value.every((issue) => typeof issue?.message === "string")) throw new DecodeError("invalid schema issues");
    const text = `${what} does not match that server's request schema${asyncSchemaHint(value)}`;
    const outcome = isRepeat ? "unknown" : "not-applied";
    return mosaikError("schema-rejected", text, {
      outcome,
      details: { issues: value.map(plainIssue) },
      hidden: { rejected: [] },
    });
  }
  const [reason, data] = value as unknown[];
  if (typeof reason !== "string") throw new DecodeError("the reason of a rejection must be a string");
  const text = `${what} was rejected: ${JSON.stringify(reason.slice(0, 100))}`;
  // The handler ran, and only the application knows whether it changed anything.
  const outcome = isRepeat ? "unknown" : undefined;
  return mosaikError("call-rejected", text, { outcome, details: { reason }, hidden: { data } });
}

function describe({ service, directory }: ServiceContext, peer: PeerId): string {
  return `the call to \`${service.name}\` on ${peer === directory.selfId ? "this node" : describePeer(peer, directory.get(peer))}`;
}

/** Whether a signal aborted because time ran out, as that of `AbortSignal.timeout` does. */
export function isTimeout(reason: unknown): boolean {
  try {
    return (reason as Partial<Error> | undefined)?.name === "TimeoutError";
  } catch {
    return false;
  }
}
