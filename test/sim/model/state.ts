import type { History } from "./views.ts";

/** The rules of formation. A test leaves out each one to show that it is needed. */
export interface Rules {
  /** A store that is bound to an incarnation is never bound to another one. */
  readonly oneIncarnation: boolean;
  /** Commands are appended only once *open* is committed. */
  readonly openBeforeCommands: boolean;
  /** *Open* needs the genesis on all voters, and serving needs *open* on all voters. */
  readonly genesisOnAll: boolean;
  /** A store with *open* in its log is not set aside like a provisional one. */
  readonly openStays: boolean;
  /** An open store without a command is set aside once all other voters of its incarnation set theirs aside. */
  readonly openMayFollow: boolean;
  /**
   * In memory: an open store is set aside once all other voters of its incarnation are known to be lost. The store of a voter that holds a command is
   * not.
   */
  readonly lostMayFollow: boolean;
  /** A voter keeps an open store that holds a command, even if all others are lost. */
  readonly copyStays: boolean;
  /** A leader opens with statuses that it asked for after it had bound its store. */
  readonly asksAfterBinding: boolean;
}

export const ALL_RULES: Rules = {
  oneIncarnation: true,
  openBeforeCommands: true,
  genesisOnAll: true,
  openStays: true,
  openMayFollow: true,
  lostMayFollow: true,
  copyStays: true,
  asksAfterBinding: true,
};

export interface Setting {
  readonly nodes: number;
  readonly expect: number;
  readonly rules: Rules;
  /** The most stores that crashes may destroy, in all. */
  readonly lossesMax: number;
  /** Stores are in memory. Other members learn that a store is lost, since its process has ended. */
  readonly isVolatile?: boolean;
  readonly incarnationsMax: number;
  /** The most stores of one node, one after the other. */
  readonly storesMax: number;
  /** The last term of an incarnation. The genesis is of term 1. */
  readonly termMax: number;
  /** By node. Default: all are `current`. */
  readonly kinds?: readonly Kind[];
  /** The nodes from this one on start only after a command was acknowledged. Default: none. */
  readonly lateFrom?: number;
  /** Every silence ends before a member stops waiting for answers. Otherwise it may stop at any time. */
  readonly isSilenceShort?: boolean;
  /** Each member finds all others before it opens, and gets their answers, however late. */
  readonly isReachable?: boolean;
}

/** `never`: has `formation: "never"`. */
export type Kind = "current" | "never";

export function isLate({ lateFrom = Number.POSITIVE_INFINITY }: Setting, node: number): boolean {
  return node >= lateFrom;
}

export function hasStarted(state: State, setting: Setting, node: number): boolean {
  return !isLate(setting, node) || state.incarnations.some(({ acknowledged }) => acknowledged !== "");
}

/** The part of one store in one incarnation. */
export interface Life {
  readonly incarnation: number;
  readonly isNonVoter: boolean;
  /** Kind and term of each entry after the genesis. N: no-op, O: open, C: command. */
  readonly log: string;
  readonly term: number;
  /** The node that got this store's vote in this term, or -1. */
  readonly votedFor: number;
  readonly role: "follower" | "candidate" | "leader";
  /** Of a candidate: a bit for each voter that granted its vote. */
  readonly votes: number;
  /** Of a leader: the length of the log that each voter acknowledged, by place in the genesis. -1: nothing yet. */
  readonly match: readonly number[];
  readonly wasOpen: boolean;
  /** The stores that voted in other incarnations when this one was bound. Later answers cannot show them as free. */
  readonly earlier?: readonly Voter[];
}

export interface Node {
  /** The number of the node's current store, from 0. */
  readonly store: number;
  /** At most one, as long as the rule `oneIncarnation` holds. */
  readonly lives: readonly Life[];
  /** The former stores of the node. */
  readonly past: readonly History[];
}

export interface Incarnation {
  readonly voters: readonly Voter[];
  /** The log up to the first acknowledged command, which gives its place and its term. Empty if there is none. */
  readonly acknowledged: string;
  /** A leader gave the incarnation up. Its message may arrive at any time. */
  readonly isDissolved: boolean;
}

export interface Voter {
  readonly node: number;
  readonly store: number;
}

export interface State {
  readonly nodes: readonly Node[];
  readonly incarnations: readonly Incarnation[];
  readonly losses: number;
}

export interface Step {
  readonly action: string;
  readonly state: State;
  /** The rule that this very step breaks. */
  readonly violation?: Violation;
}

export type Violation =
  | "two incarnations acknowledged"
  /** The first incarnation still has a voter, so the command that it acknowledged may come back. */
  | "begun anew beside a voter"
  | "set aside with a command"
  | "bound twice";

export function initialState(setting: Setting): State {
  const node: Node = { store: 0, lives: [], past: [] };
  return { nodes: Array.from({ length: setting.nodes }, () => node), incarnations: [], losses: 0 };
}

/** A group that took a command, and then lost all its voters. Two members came back before the last voter was lost, and follow the group. */
export function stateAfterLoss(): State {
  const past = [{ incarnation: 0, isNonVoter: false, wasOpen: true, isLost: true }];
  const nonVoter: Life = { ...newLife(0), isNonVoter: true, wasOpen: true };
  const voters = [0, 1, 2].map((node) => ({ node, store: 0 }));
  return {
    nodes: [[], [nonVoter], [nonVoter]].map((lives) => ({ store: 1, lives, past })),
    incarnations: [{ voters, acknowledged: "N2O2C2", isDissolved: false }],
    losses: 3,
  };
}

/** Returns the same key for equal states, and for no others. */
export function keyOf(state: State): string {
  let key = `${state.losses}`;
  for (const { store, lives, past } of state.nodes) {
    key += `|${store}`;
    for (const life of lives) {
      key += `,${life.incarnation}${life.isNonVoter ? "r" : life.role[0]}${life.log}.${life.term}.${life.votedFor}.${life.votes}.${life.match.join(":")}${life.wasOpen ? "o" : ""}`;
      for (const { node } of stillBound(state, life)) key += `<${node}`;
    }
    for (const { incarnation, isNonVoter, wasOpen, isLost } of past) {
      key += `;${incarnation}${isNonVoter ? "r" : ""}${wasOpen ? "o" : ""}${isLost ? "l" : ""}`;
    }
  }
  for (const { voters, acknowledged, isDissolved } of state.incarnations) {
    key += `#${acknowledged}${isDissolved ? "d" : ""}`;
    for (const { node, store } of voters) key += `${node}.${store},`;
  }
  return key;
}

export const nameOf = (node: number): string => "abcdef"[node] as string;
export const incarnationName = (incarnation: number): string => "XYZ"[incarnation] as string;

export function newLife(incarnation: number): Life {
  const log = { log: "", term: 1, votedFor: -1 };
  return { incarnation, isNonVoter: false, ...log, role: "follower", votes: 0, match: [], wasOpen: false };
}

/** The part of a store that becomes an initial voter now. */
export function voterLife({ nodes }: State, { isReachable, rules }: Setting, incarnation: number): Life {
  if (isReachable !== true || !rules.asksAfterBinding) return newLife(incarnation);
  const votesElsewhere = (life: Life): boolean => !life.isNonVoter && life.incarnation !== incarnation;
  const earlier = nodes.flatMap(({ store, lives }, node) => (lives.some(votesElsewhere) ? [{ node, store }] : []));
  return { ...newLife(incarnation), earlier };
}

/** Those of `earlier` that their nodes have not given up. */
export function stillBound({ nodes }: State, { earlier = [] }: Life): readonly Voter[] {
  return earlier.filter(({ node, store }) => nodes[node]?.store === store);
}

export function follower(life: Life): Life {
  return { ...life, role: "follower", votes: 0, match: [] };
}

export function historyOf(life: Life): History {
  return { incarnation: life.incarnation, isNonVoter: life.isNonVoter, wasOpen: life.wasOpen, isLost: false };
}

export function isOpen(log: string): boolean {
  return log.includes("O");
}

/** The length of the log up to the first entry of this kind, that entry included. */
export function endOf(log: string, kind: string): number | undefined {
  const at = log.indexOf(kind);
  return at < 0 ? undefined : at + 2;
}

/** The length of the log that a majority acknowledged, if its last entry is of the leader's own term. */
export function commitOf({ match, log, term }: Life, voters: number): number {
  const sorted = [...match].sort((a, b) => b - a);
  const length = sorted[Math.floor(voters / 2)] as number;
  return length > 0 && log[length - 1] === `${term}` ? length : -1;
}

export function isUpToDate(candidate: string, own: string): boolean {
  const a = Number(candidate.at(-1) ?? 1);
  const b = Number(own.at(-1) ?? 1);
  return a > b || (a === b && candidate.length >= own.length);
}

/** Enough of the named stores still exist to elect a leader. */
export function hasMajority(state: State, incarnation: number): boolean {
  const { voters } = state.incarnations[incarnation] as Incarnation;
  const present = voters.filter(({ node, store }) => {
    const { store: now, lives } = state.nodes[node] as Node;
    return (
      now === store &&
      (lives.length === 0 || lives.some((life) => life.incarnation === incarnation && !life.isNonVoter))
    );
  });
  return present.length * 2 > voters.length;
}

/** The store of at least one voter still exists. */
export function hasVoter(state: State, incarnation: number): boolean {
  const { voters } = state.incarnations[incarnation] as Incarnation;
  return voters.some(({ node, store }) => state.nodes[node]?.store === store);
}

export function incarnationOf(state: State, life: Life): Incarnation {
  return state.incarnations[life.incarnation] as Incarnation;
}

export function placeOf(state: State, life: Life, node: number): number {
  return incarnationOf(state, life).voters.findIndex((voter) => voter.node === node);
}

/** Visits the other voters of this incarnation whose stores are still the named ones. */
export function forFellows(
  state: State,
  self: number,
  life: Life,
  visit: (node: number, life: Life, place: number) => void,
): void {
  for (const { node, store } of incarnationOf(state, life).voters) {
    const other = state.nodes[node] as Node;
    if (node === self || other.store !== store) continue;
    const place = other.lives.findIndex((one) => one.incarnation === life.incarnation && !one.isNonVoter);
    if (place >= 0) visit(node, other.lives[place] as Life, place);
  }
}

export function bits(mask: number): number {
  let count = 0;
  for (let rest = mask; rest > 0; rest >>>= 1) count += rest & 1;
  return count;
}

export function withNode(state: State, index: number, node: Node): State {
  return { ...state, nodes: state.nodes.map((old, at) => (at === index ? node : old)) };
}

export function withLives(state: State, index: number, lives: readonly Life[]): State {
  return withNode(state, index, { ...(state.nodes[index] as Node), lives });
}

export function withLife(state: State, index: number, place: number, life: Life): State {
  const { lives } = state.nodes[index] as Node;
  return withLives(
    state,
    index,
    lives.map((old, at) => (at === place ? life : old)),
  );
}
