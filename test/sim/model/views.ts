import {
  decideFormation,
  mayAcceptGenesis,
  mayOpen,
  type PeerStatus,
  shouldSetAside,
} from "../../../src/groups/formation/formation-rules.ts";
import { memberId } from "../../../src/groups/log/member-id.ts";
import type { MemberStatus } from "../../../src/groups/peers/member-status-codec.ts";
import { incarnation as incarnationId, peer, statusOf, store as storeId } from "../../support/groups/kit.ts";
import {
  hasStarted,
  hasVoter,
  historyOf,
  type Incarnation,
  isLate,
  isOpen,
  type Life,
  type Node,
  type Setting,
  type State,
  stillBound,
  type Voter,
} from "./state.ts";

/** The history of a store, as other members may have heard of it. */
export interface History {
  readonly incarnation: number;
  readonly isNonVoter: boolean;
  readonly wasOpen: boolean;
  /** A crash destroyed the store, so no member can say that it left. False if it was set aside. */
  readonly isLost: boolean;
}

export type Choice =
  | { readonly type: "accept" }
  | { readonly type: "found"; readonly voters: readonly Voter[] }
  | { readonly type: "follow"; readonly incarnation: number };

const PEERS = ["ada", "bob", "cyd", "dan", "eve"].map(peer).sort();
const STORES = PEERS.map((_, node) => Array.from({ length: 6 }, (_, store) => storeId(`${node}/${store}`)));
const INCARNATIONS = [0, 1, 2].map((number) => incarnationId(`${number}`)).sort();
const MEMBERS = new Map<string, Voter>(
  STORES.flatMap((stores, node) => stores.map((_, store) => [memberOf({ node, store }), { node, store }] as const)),
);

const choices = new Map<string, readonly Choice[]>();
const givesUp = new Map<string, boolean>();

/** The decisions that a free member may take, over all views that it may have. Each voter in them is a store that existed. */
export function formationChoices(state: State, self: number, setting: Setting): readonly Choice[] {
  let key = `${settingKey(state, setting)}/${self}${historyKey(state)}`;
  for (const index of state.incarnations.keys()) key += hasVoter(state, index) ? "v" : "-";
  const known = choices.get(key);
  if (known !== undefined) return known;
  const found = new Map<string, Choice>();
  const { store, past } = state.nodes[self] as Node;
  // A process that died does not remember what it gave up.
  const sinceLoss = past.slice(past.findLastIndex(({ isLost }) => isLost) + 1).filter(({ wasOpen }) => wasOpen);
  const extinct = sinceLoss
    .filter(({ incarnation }) => !hasVoter(state, incarnation))
    .map(({ incarnation }) => INCARNATIONS[incarnation] as NonNullable<MemberStatus["incarnation"]>);
  const kind = setting.kinds?.[self] ?? "current";
  const mustAsk = kind === "current" && setting.isSilenceShort === true && isLate(setting, self);
  const own = withKind(setting, self, seen(self, { store }));
  const given = views(state, self, setting).flatMap((others) => [
    { others, extinct: [] },
    { others, extinct },
  ]);
  for (const { others, extinct } of given) {
    const isHoldingBack = mustAsk && !haveAllAnswered(state, self, others);
    const view = {
      self: { ...own, status: { ...own.status, isHoldingBack } },
      ...{
        expect: setting.expect,
        others,
        awaited: [],
        isDiscoveryComplete: true,
        bootstrapPeers: [],
        extinct,
        declined: [],
      },
    };
    if (mayAcceptGenesis(view)) found.set("accept", { type: "accept" });
    const step = decideFormation(view);
    if (step.type === "found") {
      const voters = step.voters.map((member) => MEMBERS.get(member) as Voter);
      found.set(step.voters.join(), { type: "found", voters });
    } else if (step.type === "follow") {
      found.set(step.incarnation, { type: "follow", incarnation: INCARNATIONS.indexOf(step.incarnation) });
    }
  }
  const result = [...found.values()];
  choices.set(key, result);
  return result;
}

/** True if the view has a status of every other node, and shows each open store as open. Such a store was open before a late member started. */
function haveAllAnswered({ nodes }: State, self: number, others: readonly PeerStatus[]): boolean {
  return nodes.every(({ lives }, node) => {
    const status = others.find(({ peer }) => peer === PEERS[node])?.status;
    return node === self || (status !== undefined && (status.isOpen || lives[0]?.wasOpen !== true));
  });
}

/** A free member that never forms is not eligible. */
function withKind({ kinds }: Setting, node: number, one: PeerStatus): PeerStatus {
  if (kinds?.[node] !== "never" || one.status.role !== "free") return one;
  return { ...one, status: { ...one.status, neverForms: true, canVote: false } };
}

function settingKey(state: State, setting: Setting): string {
  const { expect, kinds, lateFrom, isSilenceShort, nodes } = setting;
  return lateFrom === undefined && kinds === undefined
    ? `${expect}`
    : `${expect}/${kinds}/${lateFrom}/${isSilenceShort}/${hasStarted(state, setting, nodes - 1)}`;
}

/** This voter sets its store aside in at least one of the views that it may have, once its patience is over. */
export function mayGiveUp(state: State, self: number, place: number, setting: Setting): boolean {
  const { expect } = setting;
  const { store, lives } = state.nodes[self] as Node;
  const life = lives[place] as Life;
  const isLeader = life.role === "leader";
  const { voters } = state.incarnations[life.incarnation] as Incarnation;
  let key = `${settingKey(state, setting)}/${self}${place}${isLeader}`;
  for (const voter of voters) key += `,${voter.node}.${voter.store}`;
  key += historyKey(state);
  const known = givesUp.get(key);
  if (known !== undefined) return known;
  const names = voters.map(memberOf);
  const own = seen(self, { store, life: historyOf(life), isOpen: isOpen(life.log), isLed: isLeader });
  const incarnation = INCARNATIONS[life.incarnation] as NonNullable<MemberStatus["incarnation"]>;
  const view = { incarnation, voters: names, expect, self: own, isLeader, hasLeader: isLeader, isGraceOver: true };
  const result = views(state, self, setting).some((others) => shouldSetAside({ ...view, others }));
  givesUp.set(key, result);
  return result;
}

/** This leader opens in the most misleading view that it may have, in which each store is free that was free since it bound its own. */
export function mayOpenNow(state: State, life: Life): boolean {
  const others = stillBound(state, life).map(({ node, store }) =>
    seen(node, { store, life: historyOf(state.nodes[node]?.lives[0] as Life) }),
  );
  return mayOpen(INCARNATIONS[life.incarnation] as NonNullable<MemberStatus["incarnation"]>, others);
}

/** All views of the other nodes. A view has nothing of a node, or anything that the node ever said. */
function views(state: State, self: number, setting: Setting): readonly (readonly PeerStatus[])[] {
  let all: PeerStatus[][] = [[]];
  state.nodes.forEach((node, index) => {
    if (index === self || !hasStarted(state, setting, index)) return;
    const said = everSaid(node, index).map((one) => withKind(setting, index, one));
    all = all.flatMap((view) => [view, ...said.map((one) => [...view, one])]);
  });
  return all;
}

function everSaid({ store, lives, past }: Node, node: number): PeerStatus[] {
  const all: PeerStatus[] = [];
  const say = (which: number, history: History | undefined): void => {
    all.push(seen(node, { store: which }));
    if (history === undefined) return;
    for (const isLed of [false, true]) {
      if (!history.isNonVoter) all.push(seen(node, { store: which, life: history, isLed }));
      if (history.wasOpen) all.push(seen(node, { store: which, life: history, isLed, isOpen: true }));
    }
  };
  for (const [which, history] of past.entries()) say(which, history);
  say(store, lives[0] === undefined ? undefined : historyOf(lives[0]));
  for (const life of lives.slice(1)) say(store, historyOf(life));
  return all;
}

interface Said {
  readonly store: number;
  readonly life?: History;
  readonly isOpen?: boolean;
  readonly isLed?: boolean;
}

const statuses = new Map<string, PeerStatus>();

function seen(node: number, { store, life, isOpen: open = false, isLed = false }: Said): PeerStatus {
  const key = `${node}.${store}.${life?.incarnation}.${life?.isNonVoter}.${open}.${isLed}`;
  const known = statuses.get(key);
  if (known !== undefined) return known;
  const role: MemberStatus["role"] = life?.isNonVoter === true ? "non-voter" : "voter";
  const status = statusOf({
    storeId: STORES[node]?.[store] as MemberStatus["storeId"],
    canVote: true,
    isOpen: open,
    leader: isLed ? PEERS[node] : undefined,
    ...(life === undefined ? {} : { incarnation: INCARNATIONS[life.incarnation], role }),
  });
  const made = { peer: PEERS[node] as PeerStatus["peer"], status };
  statuses.set(key, made);
  return made;
}

function memberOf({ node, store }: Voter) {
  return memberId(PEERS[node] as PeerStatus["peer"], STORES[node]?.[store] as MemberStatus["storeId"]);
}

/** The key of the latest state, since several questions in a row are about the same state. */
let latest: { readonly state: State | undefined; readonly key: string } = { state: undefined, key: "" };

function historyKey(state: State): string {
  if (latest.state === state) return latest.key;
  let key = "";
  for (const { store, lives, past } of state.nodes) {
    key += `|${store}`;
    for (const { incarnation, isNonVoter, wasOpen, isLost } of past) {
      key += `,${incarnation}${isNonVoter ? "r" : ""}${wasOpen ? "o" : ""}${isLost ? "l" : ""}`;
    }
    // A current store is never lost, as in `historyOf`.
    for (const { incarnation, isNonVoter, wasOpen } of lives) {
      key += `,${incarnation}${isNonVoter ? "r" : ""}${wasOpen ? "o" : ""}`;
    }
  }
  latest = { state, key };
  return key;
}
