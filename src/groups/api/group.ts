import {
  badOption,
  type Deadline,
  explainTimeout,
  type GroupState,
  type MosaikError,
  mosaikError,
  type Options,
  orAborted,
  type Receipt,
  type Subscription,
  type Wait,
  whenAborted,
  whenAnyAborted,
  withAnySignal,
} from "../../env/index.ts";
import type { PeerId, UniqueId } from "../../identity/index.ts";
import type { MemberOptions } from "../context/index.ts";
import { peerOf } from "../entries/index.ts";
import type {
  AnyMachine,
  Applied,
  CommandOf,
  CommandResult,
  CommandResults,
  Positioned,
  QueryOf,
  QueryResult,
} from "../machine/index.ts";
import type { GroupMember, Reset, Watch } from "../member/index.ts";
import { noResult, resultOf, resultsOf } from "../requests/index.ts";
import { ClientCalls } from "./client-calls.ts";
import { checkGroupUpdate } from "./join-options.ts";
import { watchUse } from "./signal-use.ts";
import type { Consistency, Group, GroupUpdate, GroupWhen, Member, RecoverOptions } from "./types.ts";
import { mayStayUnhandledIn } from "./unhandled-errors.ts";

/** A handle to this node's member of a group. The member closes with its last handle. */
export class GroupHandle<M extends AnyMachine> implements Group<M> {
  readonly id: UniqueId;
  readonly name: string;
  readonly closed: Promise<MosaikError | undefined>;
  readonly when: GroupWhen;
  readonly #member: GroupMember;
  readonly #calls: ClientCalls;
  readonly #timeoutMs: number;
  readonly #selfId: PeerId;
  readonly #release: () => Promise<void>;
  readonly #ended = new AbortController();
  readonly #watches = new Set<Watch>();
  #resolveClosed: (cause: MosaikError | undefined) => void = () => {};
  #closing: Promise<void> | undefined;

  constructor(member: GroupMember, options: MemberOptions, timeoutMs: number, release: () => Promise<void>) {
    this.#member = member;
    this.#release = release;
    this.#timeoutMs = timeoutMs;
    this.#selfId = options.selfId;
    this.id = options.groupId;
    this.name = options.name;
    const { env, runtime, selfId } = options;
    const mayStayUnhandled = mayStayUnhandledIn(this);
    const assertOpen = (): void => this.#assertOpen();
    this.#calls = new ClientCalls({
      env,
      name: this.name,
      member,
      runtime,
      timeoutMs,
      selfId,
      assertOpen,
      mayStayUnhandled,
    });
    this.closed = new Promise((resolve) => {
      this.#resolveClosed = resolve;
    });
    void member.shutdown.closed.then((cause) => this.#resolveClosed(cause));
    this.when = this.#conditions();
  }

  get state(): GroupState {
    return this.#closing === undefined ? this.#member.state : "closed";
  }
  get leader(): PeerId | undefined {
    return this.#member.leader;
  }
  get isLeader(): boolean {
    return this.#closing === undefined && this.#member.isLeader;
  }
  get position(): number {
    return this.#member.position;
  }
  get voters(): number {
    return this.#member.health.voterCount;
  }
  get votersConnected(): number {
    return this.#member.health.votersConnected;
  }
  get term(): number {
    const { term, raftNode } = this.#member;
    return term === 0 ? 0 : term + (raftNode?.termBase ?? 0);
  }
  get logEnd(): Group["logEnd"] {
    const { index = 0, term = 0 } = this.#member.raftNode?.driver.raft.last ?? {};
    return { index, term };
  }

  get members(): readonly Member[] {
    const members = new Map<PeerId, Member>();
    for (const voter of this.#member.raftNode?.voters ?? []) {
      const bond = this.#member.bonds.get(peerOf(voter));
      members.set(peerOf(voter), {
        id: peerOf(voter),
        role: "voter",
        isConnected: bond !== undefined,
        position: bond?.status.position,
      });
    }
    for (const { peer, status } of this.#member.bonds.all) {
      if (members.has(peer)) continue;
      const role = status.isEligible ? "learner" : "observer";
      members.set(peer, { id: peer, role, isConnected: true, position: status.position });
    }
    const role = members.get(this.#selfId)?.role ?? (this.#member.status().isEligible ? "learner" : "observer");
    members.set(this.#selfId, { id: this.#selfId, role, isConnected: true, position: this.position });
    return [...members.values()].sort((a, b) => (a.id < b.id ? -1 : 1));
  }

  /** See `groups/index.ts` for the full path of a command. */
  execute<const X extends CommandOf<M>>(command: X, options: Deadline = {}): Promise<Positioned<CommandResult<M, X>>> {
    return this.#calls.submit([command], options, resultOf) as Promise<Positioned<CommandResult<M, X>>>;
  }

  executeMany<const X extends readonly CommandOf<M>[]>(
    commands: X,
    options: Deadline = {},
  ): Promise<Positioned<CommandResults<M, X>>> {
    return this.#calls.submit(commands, options, resultsOf) as Promise<Positioned<CommandResults<M, X>>>;
  }

  feed(command: CommandOf<M>, options: Deadline = {}): Promise<Positioned<void>> {
    return this.#calls.submit([command], options, noResult);
  }

  feedMany(commands: readonly CommandOf<M>[], options: Deadline = {}): Promise<Positioned<void>> {
    return this.#calls.submit(commands, options, noResult);
  }

  query<const X extends QueryOf<M>>(
    query: X,
    options: Deadline & Options<{ consistency: Consistency }> = {},
  ): Promise<Positioned<QueryResult<M, X>>> {
    return this.#calls.query(query, options) as Promise<Positioned<QueryResult<M, X>>>;
  }

  outcomeOf(receipt: Receipt, options: Deadline = {}): Promise<Positioned<unknown> | undefined> {
    return this.#calls.outcomeOf(receipt, options);
  }

  watch({ signal }: Wait = {}): Subscription<Applied<M> | Reset> {
    this.#assertOpen();
    const watch = this.#member.events.watch(signal, (ended) => this.#watches.delete(ended));
    if (!watch.isEnded) this.#watches.add(watch);
    return watch as Subscription<Applied<M> | Reset>;
  }

  async transferLeadership(to?: PeerId, { signal }: Wait = {}): Promise<void> {
    this.#assertOpen();
    signal?.throwIfAborted();
    await this.#whileOpen(signal, (either) => this.#member.leaveProtocol.transfer(to, this.#timeoutMs, either));
  }

  async removeVoter(voter: PeerId, { signal }: Wait = {}): Promise<void> {
    this.#assertOpen();
    signal?.throwIfAborted();
    await this.#whileOpen(signal, (either) => this.#member.voterRemoval.run(voter, this.#timeoutMs, either));
  }

  async update(change: GroupUpdate): Promise<void> {
    this.#assertOpen();
    if (this.#member.isClosed) throw mosaikError("closed", "the group is closed");
    const { secrets, rule } = checkGroupUpdate(change);
    await this.#member.update(secrets, rule);
  }

  async leave({ signal }: Wait = {}): Promise<void> {
    this.#assertOpen();
    signal?.throwIfAborted();
    await this.#member.shutdown.leave(this.#timeoutMs, signal);
    await this.close();
  }

  async recover({ acceptDataLoss, force, signal }: RecoverOptions): Promise<void> {
    this.#assertOpen();
    if (acceptDataLoss !== true)
      throw badOption(
        "acceptDataLoss",
        "must be true, because recovery discards any write that only the lost members had",
      );
    signal?.throwIfAborted();
    const { recovery } = this.#member.founder;
    await this.#whileOpen(signal, (either) => recovery.run(force === true ? "all" : "none", this.#timeoutMs, either));
  }

  async *export({ signal }: Wait = {}): AsyncGenerator<Uint8Array, void, void> {
    this.#assertOpen();
    signal?.throwIfAborted();
    const controller = new AbortController();
    const endListening = whenAnyAborted([signal, this.#ended.signal], (reason) => controller.abort(reason));
    try {
      yield* this.#member.export(controller.signal);
    } finally {
      endListening();
    }
  }

  async whileLeader(
    work: (leadership: { readonly term: number; readonly signal: AbortSignal }) => void | Promise<void>,
    options: Wait = {},
  ): Promise<void> {
    for (;;) {
      const term = await this.#until(() => this.#leasedTerm(), options.signal).catch(endOfGroup);
      if (term === undefined) return;
      const isCutShort = await this.#lead(term, work, options.signal);
      // A lease that was lost may come back in the same term.
      if (isCutShort) continue;
      const isOver = await this.#until(() => (this.#leadingTerm() === term ? undefined : true), options.signal).catch(
        endOfGroup,
      );
      if (isOver === undefined) return;
    }
  }

  close({ signal }: Wait = {}): Promise<void> {
    if (this.#closing === undefined) {
      this.#closing = this.#release().then(() => this.#resolveClosed(undefined));
      // Ends the waits on this handle, even if other handles keep the member open.
      this.#ended.abort(mosaikError("closed", "this handle is closed"));
      for (const watch of [...this.#watches]) watch.end();
      this.#member.conditions.notify();
    }
    return orAborted(this.#closing, signal);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #whileOpen<T>(signal: AbortSignal | undefined, task: (signal: AbortSignal) => Promise<T>): Promise<T> {
    return withAnySignal([signal, this.#ended.signal], task);
  }

  #leadingTerm(): number | undefined {
    return this.isLeader ? this.term : undefined;
  }

  /** As `#leadingTerm`, but only while no other node can do the same work. */
  #leasedTerm(): number | undefined {
    const { raftNode } = this.#member;
    return raftNode?.driver.hasLease === true && raftNode.knowsTermBase ? this.#leadingTerm() : undefined;
  }

  /** Runs the leader's work. @returns true if it was aborted before it finished */
  async #lead(
    term: number,
    work: (leadership: { readonly term: number; readonly signal: AbortSignal }) => void | Promise<void>,
    signal: AbortSignal | undefined,
  ): Promise<boolean> {
    const lost = new AbortController();
    const ended = new AbortController();
    const watch = this.#until(() => (this.#leasedTerm() === term ? undefined : true), ended.signal).then(
      () => lost.abort(mosaikError("closed", "this node is no longer the leader")),
      (cause: unknown) => lost.abort(cause),
    );
    const endListening = whenAborted(signal, (reason) => lost.abort(reason));
    const isHeard = watchUse(lost);
    try {
      await work({ term, signal: lost.signal });
      // Work that never checked the signal finished normally, and must not run twice in one term.
      return isHeard() && lost.signal.aborted;
    } catch (error) {
      if (lost.signal.aborted) return true;
      await this.#member.shutdown.handOver();
      throw error;
    } finally {
      endListening();
      ended.abort();
      await watch;
    }
  }

  async #until<T>(probe: () => T | undefined, signal?: AbortSignal): Promise<T> {
    const found = await this.#member.conditions
      .until(() => {
        if (this.#closing !== undefined) return { type: "closed" } as const;
        const value = probe();
        return value === undefined ? undefined : ({ type: "value", value } as const);
      }, signal)
      .catch((error: unknown) => {
        explainTimeout(error, () => this.#member.offlineError);
        throw error;
      });
    if (found.type === "value") return found.value;
    throw mosaikError("closed", "this handle is closed");
  }

  #conditions(): GroupWhen {
    const member = this.#member;
    const whether = (probe: () => boolean) => (options?: Wait) =>
      this.#until(() => (probe() ? true : undefined), options?.signal).then(() => undefined);
    return {
      online: whether(() => member.state === "online"),
      offline: whether(() => member.state !== "online"),
      noQuorum: whether(() => member.state === "no-quorum"),
      isLeader: whether(() => member.isLeader),
      isFollower: whether(() => member.leader !== this.#selfId),
      leaderElected: (options) => this.#until(() => member.leader, options?.signal),
      leaderChanged: (options) => {
        const before = member.leader;
        return this.#until(() => (member.leader === before ? undefined : member.leader), options?.signal);
      },
      leaderIs: (peer, options) => whether(() => member.leader === peer)(options),
      rival: (options) => this.#until(() => member.events.rivals[0], options?.signal),
      reaches: (position, options) => whether(() => member.position >= position)(options),
    };
  }

  #assertOpen(): void {
    if (this.#closing === undefined) return;
    throw mosaikError("closed", "this handle is closed", { outcome: "not-applied" });
  }
}

/** Returns undefined if the group closed. Rethrows an abort. */
function endOfGroup(error: unknown): undefined {
  if ((error as { code?: unknown } | null)?.code === "closed") return undefined;
  throw error;
}
