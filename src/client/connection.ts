import { withGroup, withLazyKey } from "../collections/index.ts";
import type { Options, Wait } from "../env/index.ts";
import { untagged } from "../typed-json/index.ts";
import { ClientDefinitions } from "./definitions.ts";
import type { EntryTurn } from "./entry-turns.ts";
import type { Gateways } from "./gateways.ts";
import type { KeyTurns } from "./key-order.ts";
import { OpenWrites } from "./open-writes.ts";
import { closedError, notApplied } from "./protocol.ts";
import { type Answered, type CallKind, CallSender, type SendOptions } from "./sender.ts";
import { ClientSession } from "./session.ts";
import type { ReadTracker } from "./tracker.ts";
import type { GatewayClientOptions } from "./types.ts";
import { type ClientEnv, ignore, wait } from "./waits.ts";

const OPEN_CALLS_MAX = 16_384;
/** A request's 2 MiB, less room for its other fields. */
const CALL_BYTES_MAX = 2 ** 21 - 512;

/** What the parts of a client share. It admits calls, and chooses their senders. */
export class ClientConnection {
  readonly env: ClientEnv;
  readonly gateways: Gateways;
  readonly session: ClientSession;
  readonly tracker: ReadTracker;
  readonly timeoutMs: number;
  readonly isWeak: boolean;
  readonly openWrites: OpenWrites;
  readonly definitions = new ClientDefinitions();
  /** The `close` of each worker. */
  readonly workers = new Set<(options: Wait) => Promise<void>>();
  /** Ends each lock claim and watch. */
  readonly closers = new Set<() => unknown>();
  /** The names of this client's collections, and how writes refer to its leases. */
  readonly names = new WeakMap<object, string>();
  readonly leases = new WeakMap<object, (use?: { readonly isUpdate: boolean }) => object>();
  /** By collection, the updates in flight and the writes behind them. */
  readonly keyTurns = new Map<string, KeyTurns>();
  /** The entries that a transaction is about to change. */
  readonly entryTurns = new Map<string, EntryTurn>();
  /** By lock, the wait of this client's last queued claim. */
  readonly lockWaits = new Map<string, Promise<unknown>>();
  /** The watches that are opening. Each gets the outcome of every write that starts meanwhile. */
  readonly writeListeners = new Set<(written: Promise<Answered>) => void>();
  lastClaim = 0;
  /** `close` has stopped waiting for the open calls. */
  isAborted = false;
  #isClosed = false;
  readonly #senders = new Map<string, CallSender>();
  #open = 0;
  #onIdle: (() => void) | undefined;

  constructor(
    env: ClientEnv,
    gateways: Gateways,
    tracker: ReadTracker,
    { timeoutMs = 10_000, consistency }: GatewayClientOptions,
  ) {
    this.env = env;
    this.gateways = gateways;
    this.tracker = tracker;
    this.session = new ClientSession(env);
    this.timeoutMs = timeoutMs;
    this.openWrites = new OpenWrites(env);
    this.isWeak = consistency === "weak";
  }

  /** @throws `closed`, `overloaded` */
  admit(): void {
    if (this.#isClosed) throw closedError();
    if (this.#open >= OPEN_CALLS_MAX) throw notApplied("overloaded", `the client has ${OPEN_CALLS_MAX} open calls`);
  }

  /** Counts a call or transaction that starts or ends. */
  count(change: 1 | -1): void {
    this.#open += change;
    if (this.#open === 0) this.#onIdle?.();
  }

  /** @param group - keeps the calls of a state machine apart, so that a group without a leader delays no other */
  async call<R>(kind: CallKind, text: string, options: SendOptions = {}, group = ""): Promise<Answered<R>> {
    if (!options.isInternal) this.admit();
    if (text.length > CALL_BYTES_MAX / 3 && new TextEncoder().encode(text).length > CALL_BYTES_MAX) {
      throw notApplied("too-large", "a call must be at most 2 MiB of JSON", { bytesMax: CALL_BYTES_MAX });
    }
    const key = kind + (options.waitMs ?? group);
    let sender = this.#senders.get(key);
    // Calls that keep no order share a request only with those of the same tick, so they never queue behind a slow one.
    const isUnordered = kind === "read" || kind === "query" || Boolean(options.waitMs);
    if (!sender || kind === "take" || (sender.hasStarted && isUnordered)) {
      sender = new CallSender(this, kind);
      this.#senders.set(key, sender);
    }
    const answer = sender.send(text, options);
    if (kind === "write" && text) for (const listener of this.writeListeners) listener(answer);
    const { position, result: json, accepted, group: jobGroup, idempotencyKeys, sent, session } = await answer;
    const result = untagged(json) as R;
    if (jobGroup !== undefined) withGroup(result as object, jobGroup);
    idempotencyKeys?.forEach((key, at) => void withLazyKey(jobAt(result as object, at), () => key));
    return { position, result, accepted: untagged(accepted), sent, session };
  }

  /** The fields of a new request, except for its number. */
  fields(kind: CallKind): Options<{ history: string; session: string; sentAt: number }> {
    const { history, id, position } = this.session;
    const { random } = this.env;
    return {
      history,
      // A random value makes the body unique, so that no cache can answer. A gateway reads `sentAt` only in a numbered
      // request, which replaces it.
      sentAt: random.below(1e9) * 1e6 + random.below(1e6),
      ...(kind === "renew" && { session: id }),
      // Not a query, which could miss this client's commands, because `atLeast` applies only to collections.
      ...(this.isWeak && kind === "read" && { consistency: "weak", atLeast: position }),
    };
  }

  async close(signal: AbortSignal): Promise<void> {
    // Running jobs may still make calls.
    while (this.workers.size > 0) await Promise.all([...this.workers].map((close) => close({ signal })));
    this.#isClosed = true;
    for (const close of this.closers) close();
    const idle = (resolve: () => void): void => {
      this.#onIdle = resolve;
      if (this.#open === 0) resolve();
    };
    await wait(this.env, 60_000, signal, idle);
    // Even after an abort, the releases get a moment.
    const timeoutMs = signal.aborted ? 250 : 1_000;
    // A later request frees the answers that the group keeps for this client.
    if (this.session.isLive) this.call("write", '["","close"]', { timeoutMs, isInternal: true }).catch(ignore);
    await wait(this.env, timeoutMs, undefined, idle);
    this.isAborted = true;
  }
}

/** The result is a page of jobs, a job, or a transaction's preview of one. */
function jobAt(result: object, at: number): object {
  return Array.isArray(result) ? result[at] : "id" in result ? result : (result as { value: object }).value;
}
