import type { HardState, Index, LogPosition, MemberId, SnapshotMark, Term } from "../raft/index.ts";

export type InvariantName =
  | "election-safety"
  | "log-matching"
  | "leader-completeness"
  | "state-machine-safety"
  | "one-vote-per-term"
  /** Quorums of consecutive configurations intersect. */
  | "configuration-overlap"
  /** Voters change only after the previous change, and an entry of the current term, are committed. */
  | "change-after-commit"
  /** A leader has the votes of a quorum of the active configuration. */
  | "election-quorum"
  /** A quorum of the active configuration has a copy of each committed entry. */
  | "commit-quorum"
  | "committed-prefix-immutable"
  | "snapshot-is-prefix"
  | "linearizable-read"
  /** No two members of an incarnation run `whileLeader` work simultaneously, unless one is paused. */
  | "one-lease";

/** An invariant of Raft that a run broke. */
export class InvariantViolation extends Error {
  override readonly name = "InvariantViolation";
  readonly invariant: InvariantName;

  constructor(invariant: InvariantName, message: string) {
    super(message);
    this.invariant = invariant;
  }
}

/** One entry, as the checker compares it. Equal digests mean equal kind and data. */
export interface EntryFact {
  readonly index: Index;
  readonly term: Term;
  readonly digest: string;
  /** The voters, if the entry is a configuration. */
  readonly voters?: readonly MemberId[] | undefined;
}

/** The position after which a member's log starts, and the snapshot of all before it. */
export interface CheckedLogStart {
  readonly base: LogPosition;
  readonly snapshot: SnapshotMark;
  /** The digest of the snapshot's state, as `digestAfter` returns it. Undefined if unknown. */
  readonly state?: string | undefined;
}

interface CommittedFact extends EntryFact {
  /** The term of the member that first reported the commit. The entry was committed in this term or an earlier one. */
  readonly knownInTerm: Term;
}

interface KnownEntry {
  readonly digest: string;
  readonly termBefore: Term;
  /** Members whose logs ever held this entry. */
  readonly holders: Set<string>;
}

interface NodeFacts {
  /** The position before the first entry of `log`. */
  base: LogPosition;
  /** The log in memory, after `base`. */
  log: EntryFact[];
  /** The voters at `base`. Undefined if unknown. */
  baseVoters: readonly MemberId[] | undefined;
  /** The entries of `log` that are configurations. */
  configurations: EntryFact[];
  hardState: HardState;
  /** The last entry that the member knew to be committed since its last start. */
  commit: Index;
  applied: Index;
}

/**
 * Checks the invariants of Raft for all members of one incarnation. The checker trusts no member, and keeps its own
 * copy of each log.
 *
 * It gets the facts after every step. The first fact that contradicts an earlier one throws `InvariantViolation`. Each
 * fact costs constant time.
 *
 * The invariants have the names of the Raft paper, figure 3, and of Ongaro's thesis, section 4.1. Members are
 * identified by their ids, as in configurations.
 */
export class RaftInvariants {
  readonly #nodes = new Map<string, NodeFacts>();
  /** Entries by index and term, each with the term of the entry before it. Equal positions thus mean equal prefixes. */
  readonly #entries = new Map<string, KnownEntry>();
  readonly #votes = new Map<string, MemberId>();
  /** Votes that a rollback erased, as `voter/term/candidate`. They may still elect their candidate. */
  readonly #erasedVotes = new Set<string>();
  readonly #leaders = new Map<Term, string>();
  /** The committed log of the group. Its first element is index 1. */
  readonly #committed: CommittedFact[];
  /** The digest of the state after each committed entry. Filled as far as `stateAt` was asked. */
  readonly #states: string[] = [];
  #committedConfiguration: EntryFact | undefined;

  /** @param history - the log of another incarnation from which this one continues. It counts as committed */
  constructor(history: readonly EntryFact[] = []) {
    this.#committed = history.map((fact) => ({ ...fact, knownInTerm: 0 }));
  }

  /** The highest index that any member knew to be committed. */
  get committedIndex(): Index {
    return this.#committed.length;
  }

  committedAt(index: Index): EntryFact | undefined {
    return this.#committed[index - 1];
  }

  /**
   * A member starts or restarts with this content of its disk.
   *
   * @param start - the position after which the log starts, if not at index 1
   */
  onStart(node: string, hardState: HardState, log: readonly EntryFact[], start?: CheckedLogStart): void {
    const before = this.#nodes.get(node)?.hardState ?? { term: 0, votedFor: undefined };
    const base = start?.base ?? { index: 0, term: 0 };
    const place = start?.snapshot.index ?? 0;
    const baseVoters = start === undefined ? undefined : this.#votersAt(base.index);
    const begin = { base, baseVoters, log: [], configurations: [] };
    this.#nodes.set(node, { ...begin, hardState: before, commit: place, applied: place });
    if (start !== undefined) this.#checkSnapshot(node, start.snapshot, start.state);
    this.onHardState(node, hardState.term, hardState.votedFor);
    this.onAppend(node, log);
  }

  /**
   * The member is about to start from an older copy of its disk, with this hard state. Only the terms and votes after
   * it are forgotten.
   */
  onRolledBack(node: string, hardState: HardState): void {
    const facts = this.#nodes.get(node);
    if (facts === undefined || hardState.term > facts.hardState.term) return;
    for (let term = hardState.term + (hardState.votedFor === undefined ? 0 : 1); term <= facts.hardState.term; term++) {
      const key = `${node}/${term}`;
      if (this.#votes.has(key)) this.#erasedVotes.add(`${key}/${this.#votes.get(key)}`);
      this.#votes.delete(key);
    }
    facts.hardState = hardState;
  }

  /** A snapshot replaced the member's log and its state. */
  onSnapshot(node: string, snapshot: SnapshotMark, state?: string): void {
    const facts = this.#factsOfNode(node);
    check(snapshot.index > facts.commit, "committed-prefix-immutable", () => {
      return `${node} installed a snapshot at ${snapshot.index}, although its commit index was ${facts.commit}`;
    });
    this.#checkSnapshot(node, snapshot, state);
    facts.base = { index: snapshot.index, term: snapshot.term };
    facts.baseVoters = snapshot.voters;
    facts.log = [];
    facts.configurations = [];
    facts.commit = facts.applied = snapshot.index;
  }

  /** The member's state machine took the state of another member. The log stays. */
  onRepair(node: string, place: SnapshotMark): void {
    const facts = this.#factsOfNode(node);
    check(place.index >= facts.applied, "state-machine-safety", () => {
      return `${node} went back from entry ${facts.applied} to the state of ${place.index}`;
    });
    this.#checkSnapshot(node, place, undefined);
    facts.applied = place.index;
  }

  /**
   * The member's log now starts after `upTo`.
   *
   * @param snapshot - the last index that the member's snapshot covers
   */
  onCompact(node: string, upTo: Index, snapshot: Index): void {
    const facts = this.#factsOfNode(node);
    const { base, log } = facts;
    const last = log[upTo - base.index - 1];
    check(upTo <= snapshot && snapshot <= facts.applied, "snapshot-is-prefix", () => {
      return `${node} compacted its log up to ${upTo}, with a snapshot at ${snapshot} and entries applied up to ${facts.applied}`;
    });
    if (last === undefined) return;
    facts.baseVoters = this.#votersAt(upTo);
    facts.log = log.slice(upTo - base.index);
    facts.configurations = facts.configurations.filter(({ index }) => index > upTo);
    facts.base = { index: upTo, term: last.term };
  }

  /** The digest of the state after all committed entries up to `index`. */
  stateAt(index: Index): string {
    for (let next = this.#states.length; next < index; next++) {
      const fact = this.#committed[next];
      if (fact === undefined) return "nothing that was committed";
      this.#states.push(digestAfter(this.#states[next - 1] ?? "", fact));
    }
    return this.#states[index - 1] ?? "";
  }

  /** A term and a vote are durable. */
  onHardState(node: string, term: Term, votedFor: MemberId | undefined): void {
    const facts = this.#factsOfNode(node);
    check(term >= facts.hardState.term, "one-vote-per-term", () => {
      return `${node} went back from term ${facts.hardState.term} to ${term}`;
    });
    facts.hardState = { term, votedFor };
    const key = `${node}/${term}`;
    const earlier = this.#votes.get(key);
    // A member that forgets its vote could vote twice in one term.
    check(earlier === undefined || earlier === votedFor, "one-vote-per-term", () => {
      return `${node} voted for ${earlier} in term ${term}, then for ${votedFor ?? "no candidate"}`;
    });
    if (votedFor !== undefined) this.#votes.set(key, votedFor);
  }

  /** The log in memory got these entries. */
  onAppend(node: string, entries: readonly EntryFact[]): void {
    const { log, base } = this.#factsOfNode(node);
    for (const entry of entries) {
      const before = log[log.length - 1] ?? base;
      check(entry.index === before.index + 1, "log-matching", () => {
        return `${node} appended entry ${entry.index} after ${before.index}`;
      });
      const isNew = this.#checkLogMatching(node, entry, before.term);
      if (entry.voters !== undefined) this.#onConfiguration(node, entry, isNew);
      log.push(entry);
    }
  }

  /** The log in memory lost its entries from `from` on. */
  onTruncate(node: string, from: Index): void {
    const facts = this.#factsOfNode(node);
    check(from > facts.commit, "committed-prefix-immutable", () => {
      return `${node} removed entry ${from}, although its commit index was ${facts.commit}`;
    });
    facts.log.length = Math.min(facts.log.length, Math.max(0, from - facts.base.index - 1));
    while ((facts.configurations.at(-1)?.index ?? 0) >= from) facts.configurations.pop();
  }

  /** A member became leader. Its log may already have the first entry of its term. */
  onLeader(node: string, term: Term): void {
    const other = this.#leaders.get(term);
    check(other === undefined || other === node, "election-safety", () => {
      return `${other} and ${node} both lead term ${term}`;
    });
    this.#leaders.set(term, node);
    const facts = this.#factsOfNode(node);
    const { log, base } = facts;
    const voters = votersInForce(facts);
    const granted = voters?.filter(
      (voter) => this.#votes.get(`${voter}/${term}`) === node || this.#erasedVotes.has(`${voter}/${term}/${node}`),
    );
    check(isMajority(granted, voters), "election-quorum", () => {
      return `${node} leads term ${term} with votes from only ${granted} out of ${voters}`;
    });
    let index = this.#committed.length;
    // A leader may win its term late. It need not have entries that were committed in this term or a later one.
    while (index > 0 && (this.#committed[index - 1]?.knownInTerm ?? 0) >= term) index--;
    const expected = this.#committed[index - 1];
    const isCovered = index <= base.index;
    const has = isCovered || log[index - base.index - 1]?.term === expected?.term;
    check(expected === undefined || has, "leader-completeness", () => {
      return `${node} leads term ${term} without entry ${index} of term ${expected?.term}, which is committed`;
    });
  }

  /**
   * A member learned that an entry is committed.
   *
   * @param nodeTerm - the member's own term at that moment
   */
  onCommit(node: string, nodeTerm: Term, entry: EntryFact): void {
    const facts = this.#factsOfNode(node);
    const { index, term, digest } = entry;
    check(index === facts.commit + 1, "committed-prefix-immutable", () => {
      return `${node} committed entry ${index} after ${facts.commit}`;
    });
    facts.commit = index;
    const known = this.#committed[index - 1];
    if (known !== undefined) return this.#checkSameEntry(node, entry, known, "committed");
    this.#committed.push({ ...entry, index, term, digest, knownInTerm: nodeTerm });
    if (entry.voters !== undefined) this.#committedConfiguration = entry;
    // The first member that knows of a commit is the leader that counted the copies of the entry.
    const voters = votersInForce(facts);
    const holders = this.#entries.get(`${index}/${term}`)?.holders;
    const holding = voters?.filter((voter) => holders?.has(voter));
    check(isMajority(holding, voters), "commit-quorum", () => {
      return `${node} committed entry ${index} of term ${term}, which was held by only ${holding} out of ${voters}`;
    });
  }

  /** The member's state machine applied an entry. */
  onApply(node: string, entry: EntryFact): void {
    const facts = this.#factsOfNode(node);
    check(entry.index === facts.applied + 1, "state-machine-safety", () => {
      return `${node} applied entry ${entry.index} after ${facts.applied}`;
    });
    facts.applied = entry.index;
    const known = this.#committed[entry.index - 1];
    check(known !== undefined, "state-machine-safety", () => `${node} applied uncommitted entry ${entry.index}`);
    if (known !== undefined) this.#checkSameEntry(node, entry, known, "applied");
  }

  /**
   * A linearizable read was confirmed.
   *
   * @param asked - `committedIndex` when the read started
   */
  onRead(node: string, index: Index, asked: Index): void {
    check(index >= asked, "linearizable-read", () => {
      return `${node} confirmed a read at ${index}, although ${asked} was already committed when the read started`;
    });
  }

  /** These members all hold a leader's lease at this moment. */
  onLeases(holders: readonly string[]): void {
    check(holders.length <= 1, "one-lease", () => `${holders.join(" and ")} hold a lease at the same time`);
  }

  /**
   * The configurations that may be in force somewhere: the last committed one, and all later ones in any log.
   *
   * @param isGone - true for members whose logs will never be read again
   */
  configurations(isGone: (node: string) => boolean = () => false): readonly (readonly MemberId[])[] {
    const committed = this.#committedConfiguration;
    const inForce = new Map<string, readonly MemberId[]>();
    if (committed?.voters !== undefined) inForce.set(`${committed.index}/${committed.term}`, committed.voters);
    for (const [node, { configurations }] of this.#nodes) {
      if (isGone(node)) continue;
      for (const { index, term, voters } of configurations) {
        if (voters !== undefined && index > (committed?.index ?? 0)) inForce.set(`${index}/${term}`, voters);
      }
    }
    return [...inForce.values()];
  }

  #checkSnapshot(node: string, { index, term, voters }: SnapshotMark, state: string | undefined): void {
    const known = this.#committed[index - 1];
    check(known?.term === term, "snapshot-is-prefix", () => {
      return `${node} has a snapshot at ${index}/${term}, but the committed entry there has term ${known?.term}`;
    });
    check(state === undefined || state === this.stateAt(index), "snapshot-is-prefix", () => {
      return `${node} has a snapshot at ${index} whose state does not match the log`;
    });
    const inForce = this.#votersAt(index);
    const isEqual = inForce === undefined || [...inForce].sort().join() === [...voters].sort().join();
    check(isEqual, "snapshot-is-prefix", () => {
      return `${node} has a snapshot at ${index} with voters ${voters}, not ${inForce}`;
    });
  }

  /** The voters at this index. Undefined if no committed entry up to there names them. */
  #votersAt(index: Index): readonly MemberId[] | undefined {
    for (let at = index; at > 0; at--) {
      const voters = this.#committed[at - 1]?.voters;
      if (voters !== undefined) return voters;
    }
    return undefined;
  }

  /** Compares the entry with those of other logs. True if no log had it before. */
  #checkLogMatching(node: string, { index, term, digest }: EntryFact, termBefore: Term): boolean {
    const key = `${index}/${term}`;
    const known = this.#entries.get(key);
    if (known === undefined) this.#entries.set(key, { digest, termBefore, holders: new Set([node]) });
    else known.holders.add(node);
    check(known === undefined || (known.digest === digest && known.termBefore === termBefore), "log-matching", () => {
      return `${node} disagrees with another member about entry ${key} or the entry before it`;
    });
    return known === undefined;
  }

  #onConfiguration(node: string, entry: EntryFact, isNew: boolean): void {
    const facts = this.#factsOfNode(node);
    const before = votersInForce(facts);
    if (before !== undefined) {
      checkOverlap(node, entry, before);
      // The first member with a new configuration is the leader that made it.
      if (isNew) this.#checkVoterChange(node, entry, facts.configurations.at(-1)?.index ?? 0);
    }
    facts.configurations.push(entry);
  }

  /**
   * A leader may change the voters once the previous change is committed, and an entry of its current term, too. This
   * is the erratum of 2015 to Raft: otherwise two leaders could change one configuration, and each could commit its
   * change without the other's voters.
   */
  #checkVoterChange(node: string, { index, term }: EntryFact, previous: Index): void {
    check(previous <= this.#committed.length, "change-after-commit", () => {
      return `${node} changed the voters at ${index}, though the change at ${previous} is not committed`;
    });
    let at = this.#committed.length;
    while ((this.#committed[at - 1]?.term ?? 0) > term) at--;
    check(this.#committed[at - 1]?.term === term, "change-after-commit", () => {
      return `${node} changed the voters at ${index} before any entry of its term ${term} was committed`;
    });
  }

  #checkSameEntry(node: string, entry: EntryFact, known: EntryFact, what: string): void {
    check(entry.term === known.term && entry.digest === known.digest, "state-machine-safety", () => {
      const { index, term, digest } = entry;
      return `${node} ${what} entry ${index} of term ${term} (${digest}), but other members have term ${known.term} (${known.digest})`;
    });
  }

  #factsOfNode(node: string): NodeFacts {
    const facts = this.#nodes.get(node);
    if (facts === undefined) throw new Error(`${node} was not started`);
    return facts;
  }
}

/**
 * The digest of a state after one more entry. It stands for the state of the state machine in a run. Different states
 * almost always have different digests.
 */
export function digestAfter(state: string, { index, term, digest }: EntryFact): string {
  let hash = 0x811c9dc5;
  const text = `${state}|${index}/${term}|${digest}`;
  for (let at = 0; at < text.length; at++) hash = Math.imul(hash ^ text.charCodeAt(at), 0x01000193);
  return (hash >>> 0).toString(16);
}

/** The voters of the latest configuration in the member's log. */
function votersInForce({ configurations, baseVoters }: NodeFacts): readonly MemberId[] | undefined {
  return configurations.at(-1)?.voters ?? baseVoters;
}

function checkOverlap(node: string, entry: EntryFact, before: readonly MemberId[]): void {
  check(doMajoritiesMeet(before, entry.voters ?? []), "configuration-overlap", () => {
    return `${node} went from voters ${before} to ${entry.voters}: their majorities may not overlap`;
  });
}

/** True if the voters are unknown, because there is nothing to compare with. */
function isMajority(some: readonly MemberId[] | undefined, of: readonly MemberId[] | undefined): boolean {
  return some === undefined || of === undefined || some.length * 2 > of.length;
}

/** True if each majority of `a` has a member in common with each majority of `b`. */
export function doMajoritiesMeet<T>(a: readonly T[], b: readonly T[]): boolean {
  const common = a.filter((member) => b.includes(member)).length;
  // The majority with the fewest common members takes all others first.
  const neededOfCommon = (voters: readonly T[]) =>
    Math.max(0, Math.floor(voters.length / 2) + 1 - (voters.length - common));
  return neededOfCommon(a) + neededOfCommon(b) > common;
}

function check(condition: boolean, invariant: InvariantName, message: () => string): void {
  if (!condition) throw new InvariantViolation(invariant, message());
}
