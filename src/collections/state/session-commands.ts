// Any gateway may send a remote client's call, any number of times. These rules apply it once. See
// docs/internals/gateway.md.
import { LIMITS, Rejection } from "../../env/index.ts";
import type { KeptOutcome } from "./call-results.ts";
import type { Client } from "./clients.ts";
import type { Operation, SessionWrite, WriteAnswer } from "./command-types.ts";
import type { KeyWaitQueue } from "./key-wait-queue.ts";
import { KIND } from "./kind-codes.ts";
import { LayeredStore } from "./layered-store.ts";
import { outcomeBytes, type RemoteSession, SESSION, SESSIONS_BYTES_MAX, valueBytes } from "./sessions.ts";
import { refuse, type Store } from "./store.ts";
import type { OperationTypes } from "./write-codec.ts";

/** The result of a session's command. `true` means that it was a renewal, or that the call's outcome is on record. */
export type SessionVerdict = true | "late" | "expired" | "overtaken" | "overloaded" | "in-line";

/** The `seq` of a session whose first request never arrived. */
const ENDED = 0;

/** @param run - applies the command's operations. It throws a `Rejection` if they have no effect */
export function applySessionWrite(
  state: Store & { readonly line: KeyWaitQueue; registerClient(write: SessionWrite): unknown },
  types: OperationTypes,
  write: SessionWrite,
  run: () => WriteAnswer,
): SessionVerdict {
  const { call } = write;
  const { clients } = state;
  const seq = Math.floor(call / SESSION.callsPerRequest);
  if (state.timeMs > write.session.notAfterMs) return "late";
  let session = clients.sessions.get(write.client);
  if (session === undefined && clients.get(write.client) === undefined && seq > 0 && state.version >= 3) {
    if (clients.sessions.isFull) return "overloaded";
    // After `expired`, the client continues in a new session. A delayed request 1 must not revive this one.
    session = { hash: write.session.hash, seq: seq === 1 ? 1 : ENDED, answerBytes: 0 };
    clients.sessions.add(write.client, session);
    state.registerClient(write);
  }
  if (session?.hash !== write.session.hash || session.seq === ENDED) return "expired";
  const client = clients.get(write.client) as Client;
  if (seq === 0) {
    client.heardMs = state.timeMs;
    return true;
  }
  if (seq < session.seq) return "overtaken";
  if (seq > session.seq) {
    session.seq = seq;
    client.answers.clear();
    clients.sessions.setAnswerBytes(session, 0);
  }
  if (client.answers.get(call) !== undefined) return true;
  const { bytes } = clients.sessions;
  if (bytes >= SESSIONS_BYTES_MAX.write && (bytes >= SESSIONS_BYTES_MAX.urgent || !types.isUrgent(write)))
    return "overloaded";
  client.heardMs = state.timeMs;
  state.client = client;
  const outcome = outcomeOf(state, types, write, session, run);
  if (outcome === "in-line") return outcome;
  if (state.line.size > 0) state.line.leave(write.client, write.first);
  const kept = state.version >= 4 ? withCallHash(outcome, write.session.callHash) : outcome;
  client.answers.add(call, kept);
  clients.sessions.setAnswerBytes(session, session.answerBytes + outcomeBytes(kept));
  return true;
}

function withCallHash(outcome: KeptOutcome, callHash: number | undefined): KeptOutcome {
  if (callHash === undefined) return outcome;
  return typeof outcome === "number" ? { position: outcome, answer: true, callHash } : { ...outcome, callHash };
}

function outcomeOf(
  store: Store,
  types: OperationTypes,
  { operations }: SessionWrite,
  session: RemoteSession,
  run: () => WriteAnswer,
): KeptOutcome | "in-line" {
  const { position } = store;
  try {
    if (operations.length === 1) checkAnswerFits(store, types, operations[0] as Operation, session);
    const answer = run();
    // The writes of a transaction return nothing.
    return answer === true || operations.length > 1 ? position : { position, answer };
  } catch (refusal) {
    if (!(refusal instanceof Rejection)) throw refusal;
    const { reason, data } = refusal;
    return reason === "in-line" ? reason : { position, reason, data };
  }
}

/**
 * Removed items exist only in the answer, so the call is rejected unless that can be kept and sent.
 *
 * @throws Rejection
 */
export function checkAnswerFits(
  store: Store,
  types: OperationTypes,
  operation: Operation,
  { answerBytes }: Pick<RemoteSession, "answerBytes">,
): void {
  const { kind, collection } = operation;
  if (kind !== KIND.list && kind !== KIND.ranking) return;
  const leftBytes = Math.max(0, SESSION.answerBytesMax - answerBytes);
  // Only `splice` returns more than one item.
  if (leftBytes > 2 * LIMITS.commandBytesMax && !("deleteCount" in operation)) return;
  if (store.find(collection)?.kind !== kind) return;
  const answer = types.of(operation).apply(new LayeredStore(store, 0), operation);
  if (valueBytes(answer) > leftBytes) refuse("too-large", SESSION.answerBytesMax);
}
