import { createHash } from "node:crypto";
import {
  type GroupMonitor,
  type LeaderChoice,
  type LogStart,
  type MonitorSource,
  startOf,
  timeOf,
  votersOf,
} from "../groups/index.ts";
import { type PeerId, UniqueId } from "../identity/index.ts";
import type { Entry, HardState, Index, MemberId, Persist, SnapshotMark, Term } from "../raft/index.ts";
import type { IncarnationId } from "../storage/index.ts";
import { DurabilityInvariants } from "./durability-invariants.ts";
import { type EntryFact, type InvariantName, InvariantViolation, RaftInvariants } from "./raft-invariants.ts";
import { type StoreInvariantName, StoreInvariants } from "./store-invariants.ts";
import { TimeInvariants } from "./time-invariants.ts";

/** Names of the invariants that the simulator checks, those of Raft included. */
export type RunInvariantName =
  | InvariantName
  | StoreInvariantName
  /** The log's time never decreases, and runs no faster than a fast clock, even across leader changes. */
  | "group-time"
  /** No state machine halts. */
  | "machine-runs"
  | "replicas-differ"
  /** Replaying the log gives the state that the group had. */
  | "history-kept"
  /** A reopened store has every acknowledged write, plus at most a prefix of those in flight. */
  | "durability"
  | "stale-store"
  /**
   * Each key is linearizable, by the search of Wing, Gong and Lowe. Scenarios compare positions and results with a
   * replay of the log.
   */
  | "linearizability"
  /** Only one incarnation of a group accepts commands. */
  | "one-open-incarnation"
  /** Members agree on the position after each entry, and positions never decrease. */
  | "dense-positions"
  /** No node logs an error, unless its disk was made to fail or a service's handler failed. */
  | "no-bug";

/**
 * An invariant of the whole system that a run broke. `Own` has the names of the invariants that the caller checks
 * itself.
 */
export class RunViolation<Own extends string = never> extends Error {
  override readonly name = "RunViolation";
  readonly invariant: RunInvariantName | Own;
  constructor(invariant: RunInvariantName | NoInfer<Own>, message: string, cause?: unknown) {
    super(`${invariant}: ${message}`, cause === undefined ? undefined : { cause });
    this.invariant = invariant;
  }
}

export interface GroupInvariantsOptions {
  /** Real time. No node's clock shows it. */
  readonly nowUs: () => number;
  /** Ends the run. */
  readonly onViolation: (violation: unknown) => void;
  /** Called for each entry that a member applied, for the trace. */
  readonly onApply?: (source: MonitorSource, entry: EntryFact, position: number) => void;
  /** Called when a committed configuration has more or fewer voters than the last one. */
  readonly onChange?: (kind: "promotion" | "removal") => void;
  /** Returns a member's display name. */
  readonly nameOf: (source: MonitorSource) => string;
}

/** The log of a member, after `base`. */
interface LogFacts {
  facts: EntryFact[];
  base: Index;
  committed: Index;
}

/**
 * Checks the invariants of all groups in a run. Each incarnation has its own `RaftInvariants`, which gets the events of
 * the members' drivers.
 *
 * This class checks what `RaftInvariants` cannot see: votes as they leave, positions, and that at most one incarnation
 * of a group ever takes commands.
 */
export class GroupInvariants implements GroupMonitor {
  /** Set while a timeline is recorded. No invariant depends on it. */
  onMember: GroupMonitor["onMember"];
  readonly #options: GroupInvariantsOptions;
  readonly #observers = new Map<IncarnationId, RaftInvariants>();
  readonly #logs = new Map<MemberId, LogFacts>();
  readonly #votes = new Map<string, MemberId>();
  readonly #positions = new Map<MemberId, number>();
  /** The incarnation of each group that takes commands. */
  readonly #serving = new Map<UniqueId, IncarnationId>();
  readonly #extinct = new Set<IncarnationId>();
  /** Incarnations that a new one may replace, because the application has discarded a store. */
  readonly #discarded = new Set<IncarnationId | undefined>();
  readonly #steerings = new Map<string, { readonly member: MemberId; readonly steering: LeaderChoice }>();
  /** The entries of each incarnation from index 1, as the first member applied them. */
  readonly #applied = new Map<IncarnationId, Entry[]>();
  /** The recoveries that led to each incarnation, in order. */
  readonly #recoveries = new Map<IncarnationId, readonly Recovery[]>();
  /** The position after each entry that changed it, as the first member reported it. */
  readonly #places = new Map<IncarnationId, Map<Index, number>>();
  readonly #names = new Map<MemberId, string>();
  /** The current member of each peer in each group, with its incarnation. */
  readonly #present = new Map<string, MonitorSource>();
  readonly #stores = new StoreInvariants((invariant, message) => {
    throw new RunViolation(invariant, message);
  });
  /** Members whose stores were replaced with an older copy. */
  readonly #stale = new Set<MemberId>();
  /**
   * Members whose stores were replaced with an older copy that may take part again, and whether they have started from
   * it.
   */
  readonly #rolledBack = new Map<MemberId, boolean>();
  readonly #starts = new Map<MemberId, number>();
  readonly #durability = new DurabilityInvariants((message) => {
    throw new RunViolation("durability", message);
  });
  readonly #time: TimeInvariants;
  /** The last committed voters of each incarnation. */
  readonly #voters = new Map<IncarnationId, EntryFact>();
  #areRivalsAllowed = false;
  #leaderships = 0;
  #restores = 0;
  #compactions = 0;

  constructor(options: GroupInvariantsOptions) {
    this.#options = options;
    this.#time = new TimeInvariants(options.nowUs, (message) => {
      throw new RunViolation("group-time", message);
    });
  }

  /**
   * Allows two incarnations of one group to accept commands from now on, because there are enough stores for some to
   * form the group in isolation.
   */
  allowRivals(): void {
    this.#areRivalsAllowed = true;
  }
  get areRivalsAllowed(): boolean {
    return this.#areRivalsAllowed;
  }

  /** An older copy of this store was put back. This member must not take part in anything. */
  distrust(member: MemberId): void {
    this.#stale.add(member);
  }

  /**
   * An older copy of this store was put back, and the others may not know. It may lack later entries, terms and votes
   * at its next start, and may be quarantined. Nothing else is excused, so the caller must not let a quorum lose an
   * entry or a vote.
   */
  excuseRollback(member: MemberId): void {
    this.#rolledBack.set(member, false);
    this.#durability.onRolledBack(member);
  }

  #forgetLaterVotes(source: MonitorSource, hardState: HardState): void {
    this.#rolledBack.set(source.member, true);
    this.#raftInvariantsOf(source).onRolledBack(source.member, hardState);
    const prefix = `${source.incarnation}/${source.member}/`;
    const firstTerm = hardState.term + (hardState.votedFor === undefined ? 0 : 1);
    for (const key of this.#votes.keys())
      if (key.startsWith(prefix) && Number(key.slice(prefix.length)) >= firstTerm) this.#votes.delete(key);
  }

  /** The current member of this peer in a group. Undefined before its driver starts. */
  presentOf(peer: PeerId, group: UniqueId): MonitorSource | undefined {
    return this.#present.get(`${peer}/${group}`);
  }

  /** True once the incarnation is open permanently. From then on it may take commands. */
  isEstablished(incarnation: IncarnationId): boolean {
    return this.#stores.isEstablished(incarnation);
  }

  /**
   * The configurations that may be in force somewhere in this incarnation.
   *
   * @param gone - members whose stores are lost
   */
  configurationsOf(incarnation: IncarnationId, gone: ReadonlySet<MemberId>): readonly (readonly MemberId[])[] {
    return this.#observers.get(incarnation)?.configurations((node) => gone.has(node as MemberId)) ?? [];
  }

  /** The same configurations as text, with the names of the voters. */
  describe(incarnation: IncarnationId, gone: ReadonlySet<MemberId>): string {
    const nameOf = (member: MemberId): string =>
      `${this.#names.get(member) ?? member}${gone.has(member) ? " (lost)" : ""}`;
    const voters = this.configurationsOf(incarnation, gone).map((some) => some.map(nameOf).join(" "));
    return `voters of ${UniqueId.short(incarnation)}: ${voters.join(" or ")}`;
  }

  /** The number of leaders until now, in all groups. */
  get leaderships(): number {
    return this.#leaderships;
  }

  /** The number of logs that another member's snapshot replaced, and of logs that were compacted. */
  get snapshots(): { readonly restores: number; readonly compactions: number } {
    return { restores: this.#restores, compactions: this.#compactions };
  }

  /** The range of the entries that a member holds in memory, `base` excluded. Undefined before its driver starts. */
  logOf(member: MemberId): { readonly base: Index; readonly last: Index } | undefined {
    const log = this.#logs.get(member);
    return log && { base: log.base, last: log.base + log.facts.length };
  }

  onStart(source: MonitorSource, hardState: HardState, entries: readonly Entry[], start?: LogStart): void {
    this.#runGuarded(() => {
      const facts = entries.map(factOf);
      const base = start?.base.index ?? 0;
      this.#names.set(source.member, this.#options.nameOf(source));
      this.#present.set(`${source.peer}/${source.group}`, source);
      this.#time.onStart(source, entries);
      if (this.#stale.has(source.member)) return;
      if (start !== undefined) this.#recordBackupRestore(source, start);
      if (this.#rolledBack.get(source.member) === false) this.#forgetLaterVotes(source, hardState);
      this.#starts.set(source.member, this.startsOf(source.member) + 1);
      this.#logs.set(source.member, { facts: [...facts], base, committed: start?.snapshot.index ?? 0 });
      this.#positions.set(source.member, 0);
      this.#stores.onStart(this.#memberName(source), source, entries, start?.snapshot.index);
      this.#durability.onStart(this.#memberName(source), source.member, hardState, entries, start?.base);
      this.#raftInvariantsOf(source).onStart(source.member, hardState, facts, start);
    });
  }

  /**
   * An incarnation that starts with a snapshot of entry 1 was restored from a backup. No member has seen that entry.
   */
  #recordBackupRestore({ incarnation }: MonitorSource, { snapshot }: LogStart): void {
    if (incarnation === undefined || snapshot.index !== 1 || this.#observers.has(incarnation)) return;
    const { index, term, voters } = snapshot;
    this.#observers.set(incarnation, new RaftInvariants([{ index, term, digest: "backup", voters }]));
  }

  /** The number of times that this store was opened. Older copies of it do not count. */
  startsOf(member: MemberId): number {
    return this.#starts.get(member) ?? 0;
  }

  onVoter({ peer, group, member }: MonitorSource, steering: LeaderChoice): void {
    this.#steerings.set(`${peer}/${group}`, { member, steering });
  }

  /** The latest voter of a peer in a group, with the means to start an election. Undefined if the peer never voted. */
  voterOf(peer: PeerId, group: UniqueId): { readonly member: MemberId; readonly steering: LeaderChoice } | undefined {
    return this.#steerings.get(`${peer}/${group}`);
  }

  onWrite({ member }: MonitorSource, persist: Persist): void {
    this.#durability.onWrite(member, persist);
  }

  onDurable({ member }: MonitorSource, writeId: number): void {
    this.#durability.onDurable(member, writeId);
  }

  onHardStateDurable(source: MonitorSource, writeId: number, hardState: HardState): void {
    this.#durability.onHardStateDurable(source.member, writeId);
    this.#runGuarded(() =>
      this.#raftInvariantsOf(source).onHardState(source.member, hardState.term, hardState.votedFor),
    );
  }

  onVote(source: MonitorSource, term: Term, candidate: MemberId): void {
    this.#runGuarded(() => {
      const key = `${source.incarnation}/${source.member}/${term}`;
      const earlier = this.#votes.get(key) ?? candidate;
      this.#votes.set(key, earlier);
      if (earlier === candidate) return;
      throw new InvariantViolation("one-vote-per-term", `${this.#memberName(source)} voted twice in term ${term}`);
    });
  }

  onTruncate(source: MonitorSource, from: Index): void {
    this.#runGuarded(() => {
      const log = this.#logOfMember(source);
      log.facts.length = Math.min(log.facts.length, Math.max(0, from - log.base - 1));
      this.#stores.onTruncate(source.member, from);
      this.#raftInvariantsOf(source).onTruncate(source.member, from);
    });
  }

  onAppend(source: MonitorSource, entries: readonly Entry[]): void {
    this.#runGuarded(() => {
      const facts = entries.map(factOf);
      this.#logOfMember(source).facts.push(...facts);
      this.#stores.onAppend(this.#memberName(source), source.member, entries);
      this.#time.onAppend(this.#memberName(source), source, entries);
      this.#raftInvariantsOf(source).onAppend(source.member, facts);
    });
  }

  onLeader(source: MonitorSource, term: Term, _voters: readonly MemberId[]): void {
    this.#leaderships++;
    this.#time.onLeader(source, term);
    this.#runGuarded(() => this.#raftInvariantsOf(source).onLeader(source.member, term));
  }

  onClockJump(source: MonitorSource, timeMs: number): void {
    this.#time.onClockJump(source, timeMs);
  }

  onCommit(source: MonitorSource, index: Index, term: Term): void {
    this.#runGuarded(() => {
      const log = this.#logOfMember(source);
      for (let i = log.committed + 1; i <= index; i++) {
        const fact = log.facts[i - log.base - 1];
        if (fact === undefined) {
          throw new InvariantViolation(
            "log-matching",
            `${this.#memberName(source)} committed entry ${i}, which it does not hold`,
          );
        }
        this.#reportVoterCountChange(source, fact);
        this.#raftInvariantsOf(source).onCommit(source.member, term, fact);
      }
      log.committed = Math.max(log.committed, index);
    });
  }

  /** The applied entries of the incarnation that takes commands in this group, in order. */
  appliedIn(group: UniqueId): readonly Entry[] {
    const incarnation = this.#serving.get(group);
    return (incarnation && this.#applied.get(incarnation)) ?? [];
  }

  /** The recoveries among the entries of `appliedIn`, in order. */
  recoveriesIn(group: UniqueId): readonly Recovery[] {
    const incarnation = this.#serving.get(group);
    return (incarnation && this.#recoveries.get(incarnation)) ?? [];
  }

  onApply(source: MonitorSource, entry: Entry, position: number, isHalted = false): void {
    this.#runGuarded(() => {
      const fact = factOf(entry);
      this.#recordApplied(source, entry);
      this.#options.onApply?.(source, fact, position);
      this.#raftInvariantsOf(source).onApply(source.member, fact);
      this.#checkPosition(source, entry.index, position, isHalted);
      this.#time.onApply(this.#memberName(source), source, entry);
    });
  }

  onRestore(source: MonitorSource, snapshot: SnapshotMark): void {
    this.#restores++;
    this.#runGuarded(() => {
      this.#logs.set(source.member, { facts: [], base: snapshot.index, committed: snapshot.index });
      this.#stores.onSnapshot(source.member, snapshot.index);
      this.#raftInvariantsOf(source).onSnapshot(source.member, snapshot);
    });
  }

  onRepair(source: MonitorSource, place: SnapshotMark): void {
    this.#runGuarded(() => this.#raftInvariantsOf(source).onRepair(source.member, place));
  }

  onCompact(source: MonitorSource, upTo: Index, snapshot: Index): void {
    this.#compactions++;
    // A stale store may compact its log before it learns that it is stale, which no other member can observe.
    if (this.#stale.has(source.member)) return;
    this.#runGuarded(() => {
      const log = this.#logOfMember(source);
      log.facts = log.facts.slice(Math.max(0, upTo - log.base));
      log.base = upTo;
      this.#raftInvariantsOf(source).onCompact(source.member, upTo, snapshot);
    });
  }

  /**
   * A recovery starts the incarnation of `later`. Its log counts as committed there. Entries that only lost members had
   * do not. If those members come back, both incarnations may take commands.
   */
  onRecover(former: MonitorSource, later: MonitorSource, log: { base: Index; entries: readonly Entry[] }): void {
    const [from, to] = [former.incarnation as IncarnationId, later.incarnation as IncarnationId];
    const applied = [...(this.#applied.get(from) ?? []).slice(0, log.base), ...log.entries];
    // No member applies the first entry of a restored incarnation, so only the observer knows its whole log.
    const compacted = Array.from({ length: log.base }, (_, at) => this.#observers.get(from)?.committedAt(at + 1));
    const history = [...compacted.filter((fact) => fact !== undefined), ...log.entries.map(factOf)];
    const last = history.pop();
    if (last !== undefined) history.push({ ...last, voters: [later.member] });
    this.#observers.set(to, new RaftInvariants(history));
    this.#applied.set(to, applied);
    this.#recoveries.set(to, [...(this.#recoveries.get(from) ?? []), { index: applied.length, from, to }]);
    this.#serving.set(former.group, to);
    this.#stores.onRecover(from);
    this.allowRivals();
  }

  /**
   * All voters of the current incarnations kept their stores in memory, and are dead. Members may give up what is left
   * of these incarnations, and others may take commands.
   */
  onExtinct(): void {
    for (const incarnation of this.#serving.values()) {
      this.#extinct.add(incarnation);
      this.#stores.onRecover(incarnation);
    }
    this.#serving.clear();
  }

  onDiscard(group: UniqueId): void {
    this.#discarded.add(this.#serving.get(group));
  }

  onSetAside(source: MonitorSource): void {
    if (!this.#stale.has(source.member) && !this.#rolledBack.has(source.member))
      this.#runGuarded(() => this.#stores.onSetAside(this.#memberName(source), source));
    this.#present.delete(`${source.peer}/${source.group}`);
    this.#logs.delete(source.member);
    this.#positions.delete(source.member);
  }

  /** The group's time in the entry with this command. Undefined if no member has applied it. */
  timeAt(incarnation: IncarnationId, position: number): number | undefined {
    for (const [index, place] of this.#places.get(incarnation) ?? []) {
      const entry = place >= position ? this.#applied.get(incarnation)?.[index - 1] : undefined;
      if (entry !== undefined) return timeOf(entry);
    }
    return undefined;
  }

  /**
   * Checks that all members have the same position after an entry. A halted state machine keeps its position, so only
   * members that moved are compared.
   */
  #checkPositionAfterEntry(source: MonitorSource, index: Index, position: number): void {
    const incarnation = source.incarnation as IncarnationId;
    let places = this.#places.get(incarnation);
    if (places === undefined) this.#places.set(incarnation, (places = new Map()));
    const first = places.get(index) ?? position;
    places.set(index, first);
    if (first === position) return;
    const text = `${this.#memberName(source)} is at position ${position} after entry ${index}, but another member was at ${first}`;
    throw new RunViolation("dense-positions", text);
  }

  /** Reports each change of the number of voters once. */
  #reportVoterCountChange({ incarnation }: MonitorSource, fact: EntryFact): void {
    if (fact.voters === undefined || incarnation === undefined) return;
    const before = this.#voters.get(incarnation);
    if (before !== undefined && before.index >= fact.index) return;
    this.#voters.set(incarnation, fact);
    const difference = fact.voters.length - (before?.voters?.length ?? fact.voters.length);
    if (difference !== 0) this.#options.onChange?.(difference > 0 ? "promotion" : "removal");
  }

  #recordApplied({ incarnation }: MonitorSource, entry: Entry): void {
    if (incarnation === undefined) return;
    let applied = this.#applied.get(incarnation);
    if (applied === undefined) {
      applied = [];
      this.#applied.set(incarnation, applied);
    }
    if (entry.index === applied.length + 1) applied.push(entry);
  }

  /** @param isHalted - the position can still move, but only with a snapshot */
  #checkPosition(source: MonitorSource, index: Index, position: number, isHalted: boolean): void {
    const before = this.#positions.get(source.member) ?? position;
    if (position > before && !isHalted) this.#checkPositionAfterEntry(source, index, position);
    if (position < before) {
      throw new RunViolation(
        "dense-positions",
        `${this.#memberName(source)} went from position ${before} back to ${position}`,
      );
    }
    this.#positions.set(source.member, position);
    if (position <= startOf(source.incarnation).position) return;
    if (source.incarnation === undefined || this.#extinct.has(source.incarnation)) return;
    if (this.#discarded.has(this.#serving.get(source.group)) && !this.#discarded.has(source.incarnation))
      this.#serving.delete(source.group);
    const serving = this.#serving.get(source.group) ?? source.incarnation;
    this.#serving.set(source.group, serving);
    if (serving === source.incarnation || this.#areRivalsAllowed) return;
    const [one, two] = [serving, source.incarnation].map((id) => UniqueId.short(id));
    throw new RunViolation("one-open-incarnation", `incarnations ${one} and ${two} of a group both accepted writes`);
  }

  #raftInvariantsOf(source: MonitorSource): RaftInvariants {
    const { member, incarnation } = source;
    if (this.#stale.has(member)) {
      throw new RunViolation(
        "stale-store",
        `${this.#memberName(source)} kept running with a store that was rolled back`,
      );
    }
    if (incarnation === undefined)
      throw new InvariantViolation("log-matching", "a store without an incarnation must not have a log");
    let observer = this.#observers.get(incarnation);
    if (observer === undefined) {
      observer = new RaftInvariants();
      this.#observers.set(incarnation, observer);
    }
    return observer;
  }

  #logOfMember({ member }: MonitorSource): LogFacts {
    let log = this.#logs.get(member);
    if (log === undefined) {
      log = { facts: [], base: 0, committed: 0 };
      this.#logs.set(member, log);
    }
    return log;
  }

  #memberName(source: MonitorSource): string {
    return this.#options.nameOf(source);
  }

  /** Passes a violation to the run. A monitor must not throw into the driver that calls it. */
  #runGuarded(check: () => void): void {
    try {
      check();
    } catch (violation) {
      this.#options.onViolation(this.#withMemberNames(violation));
    }
  }

  /** Replaces the ids of members with their names. */
  #withMemberNames(violation: unknown): unknown {
    if (!(violation instanceof InvariantViolation)) return violation;
    let { message } = violation;
    for (const [member, name] of this.#names) message = message.replaceAll(member, name);
    return new InvariantViolation(violation.invariant, message);
  }
}

function factOf(entry: Entry): EntryFact {
  const { index, term, kind, data } = entry;
  const digest = createHash("sha256").update(Uint8Array.of(kind)).update(data).digest("hex").slice(0, 16);
  return { index, term, digest, voters: votersOf(entry) };
}

/** A recovery that took over the log up to `index`. */
interface Recovery {
  readonly index: Index;
  readonly from: IncarnationId;
  readonly to: IncarnationId;
}
