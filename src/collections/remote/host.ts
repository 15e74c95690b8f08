import { badOption, type Deadline, type Env, type MosaikError, mosaikError, tryWithin } from "../../env/index.ts";
import { type CallOutcomes, type Group, groupInternalsOf } from "../../groups/index.ts";
import { type CollectionGroup, internalsOf } from "../collection-group.ts";
import type { Access } from "../member/access-types.ts";
import type { CollectionsMember, RemoteStats } from "../member/collections-member.ts";
import type { CollectionsMachine, CollectionsState } from "../state/index.ts";
import type { Caller } from "./calls.ts";

const START_MS = 2_000;

/** The member that runs a gateway, as remote calls use it. */
export class RemoteHost {
  readonly env: Env;
  readonly member: CollectionsMember;
  readonly group: Group<CollectionsMachine>;
  readonly access: Access;
  /** Where the gateway counts its calls when it replies. Undefined without a node. */
  readonly outcomes: CallOutcomes | undefined;
  readonly stats: RemoteStats;
  #tickEnd: Promise<void> | undefined;

  constructor(handle: CollectionGroup) {
    const internals = internalsOf(handle);
    if (internals === undefined) throw badOption("group", "must come from `network.collections.join`");
    ({ member: this.member, group: this.group, access: this.access } = internals);
    this.env = this.access.env;
    this.outcomes = groupInternalsOf(this.group)?.member.stats.outcomes;
    this.member.remoteStats ??= { requests: new Map(), calls: 0, repeats: 0, openRequests: 0, watches: 0 };
    this.stats = this.member.remoteStats;
  }

  /** A short name for the incarnation that reads see. */
  get history(): string {
    return this.member.history?.slice(0, 16) ?? "";
  }
  get timeMs(): number {
    return this.member.queues.options.timeMs();
  }
  get nowMs(): number {
    return this.env.clock.monotonicMs();
  }

  /** A new group is online a moment before it has a version and a clock. */
  get isStarting(): boolean {
    return this.group.state === "online" && (this.member.knownVersion === undefined || this.timeMs === 0);
  }

  async untilStarted(): Promise<void> {
    await tryWithin(this.env, { timeoutMs: START_MS }, (signal) =>
      this.member.until(() => !this.isStarting || undefined, { signal }),
    );
  }

  /**
   * Each request arrives in its own callback. Waiting for the others that are ready lets their writes share a log
   * entry, a frame and a sync.
   */
  untilTickEnds(): Promise<void> {
    this.#tickEnd ??= new Promise((resolve) => {
      this.env.after(0, () => {
        this.#tickEnd = undefined;
        resolve();
      });
    });
    return this.#tickEnd;
  }

  /**
   * @throws `group-offline` if the caller's incarnation has ended, because its positions and tokens mean nothing in the
   * next one
   */
  stateFor({ history }: Caller): CollectionsState {
    const state = this.member.requireState();
    history.throwIfAborted();
    return state;
  }

  /** @throws `group-offline` once it has passed */
  deadlineOf({ endMs, history }: Caller): Deadline & { readonly timeoutMs: number } {
    const timeoutMs = endMs - this.nowMs;
    if (timeoutMs <= 0) throw this.offline("the request reached its `timeoutMs` before this call was done");
    return { timeoutMs, signal: history };
  }

  /** Waits until the replica has every acknowledged write, or with `atLeast`, that position. */
  async catchUp(caller: Caller, atLeast?: number): Promise<void> {
    const consistency = atLeast === undefined ? "strong" : { atLeast };
    // The client chooses `atLeast`, so that position may never come.
    const signal = (atLeast ?? 0) > this.group.position ? caller.interruption() : undefined;
    try {
      await this.group.query("nothing", { timeoutMs: this.deadlineOf(caller).timeoutMs, consistency, signal });
    } catch (error) {
      if (signal?.aborted !== true) throw error;
      const interrupted = this.offline("the wait for `atLeast` was interrupted");
      this.outcomes?.excuse(interrupted);
      throw interrupted;
    }
    if (atLeast === undefined) this.member.onSynced();
    else if (!this.member.readsReplica) throw this.offline("this gateway is still catching up");
  }

  /** Waits for a condition, for at most `timeoutMs`. An abort of `signal` only ends the wait. */
  async waitFor(
    caller: Caller,
    limit: Deadline & { timeoutMs: number },
    isMet: (state: CollectionsState) => boolean,
  ): Promise<void> {
    const probe = (): true | undefined => isMet(this.stateFor(caller)) || undefined;
    if (limit.timeoutMs <= 0 || probe()) return;
    try {
      await tryWithin(this.env, limit, (signal) => this.member.until(probe, { signal }));
    } catch (error) {
      if (limit.signal?.aborted !== true) throw error;
    }
  }

  notOnline(): MosaikError {
    const { state } = this.group;
    return this.offline(`this gateway's member is not online, but \`${state}\`: use another gateway, or retry later`);
  }

  offline(message: string): MosaikError {
    return mosaikError("group-offline", message, { outcome: "not-applied", details: { state: this.group.state } });
  }
}
