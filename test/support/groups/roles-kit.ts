import { ok } from "node:assert/strict";
import { TicketObjection } from "../../../src/discovery/index.ts";
import type { GroupRule, OpenOptions, RoleOptions } from "../../../src/groups/index.ts";
import { MosaikError, type PeerId, type Ticket, type TicketValidator, UniqueId } from "../../../src/index.ts";
import { Counter, type Counters, type NodeOptions, type Nodes } from "./nodes.ts";

/** A member has the tag `in`, a writer also `write`, a voter also `vote`. */
export const ROLES: GroupRule = { tags: "in", write: { tags: "write" }, vote: { tags: "vote" } };
export const ALL = ["in", "write", "vote"];

const BADGE = UniqueId.from("badge");
export const badge: Ticket = { class: BADGE, data: new Uint8Array(1) };

/** Takes every badge, after a round trip to a key server that a test can take away. */
export class BadgeValidator implements TicketValidator {
  readonly class = BADGE;
  isAway = false;

  async validate(): Promise<undefined> {
    if (this.isAway) throw new TicketObjection("the key server is away", { isUndecided: true });
    return undefined;
  }
}

/** Starts a node with these tags, which joins the counter with `ROLES`, unless `options` say something else. */
export async function member(
  nodes: Nodes,
  name: string,
  tags: readonly string[],
  options: OpenOptions & Partial<{ expect: number; leadership: "observer" }> = {},
  node: NodeOptions = {},
): Promise<Counters> {
  const network = await nodes.start(name, { nodeName: name, tags, ...node });
  const all = { expect: 3, require: ROLES, ...options, machine: Counter };
  return network.groups.join("counter", all as RoleOptions & typeof all);
}

/** Starts members with all roles, and waits until they serve. */
export async function initialMembers<const Name extends string>(
  nodes: Nodes,
  names: readonly Name[],
  options: OpenOptions = {},
): Promise<Record<Name, Counters>> {
  const groups = {} as Record<Name, Counters>;
  for (const name of names) groups[name] = await member(nodes, name, ALL, { expect: names.length, ...options });
  await nodes.within(20_000, Promise.all(names.map((name) => groups[name].when.online())), "the founding");
  return groups;
}

export function retag(nodes: Nodes, name: string, tags: readonly string[]): void {
  nodes.network(name).discovery.advertise({ addTags: tags, removeTags: ALL.filter((tag) => !tags.includes(tag)) });
}

export const idOf = (nodes: Nodes, name: string): PeerId => nodes.network(name).peerId;

/** Those of these nodes that vote, as this member sees it. */
export function votersAmong(nodes: Nodes, group: Pick<Counters, "members">, names: readonly string[]): string[] {
  return names.filter((name) => group.members.some(({ id, role }) => id === idOf(nodes, name) && role === "voter"));
}

/** The error of a call that must fail with `not-allowed`. */
export async function refusalOf(call: Promise<unknown>): Promise<MosaikError<"not-allowed">> {
  const error = await call.then(
    () => "it succeeded",
    (cause: unknown) => cause,
  );
  ok(MosaikError.is(error, "not-allowed"), String(error));
  ok(error.outcome === "not-applied");
  return error;
}

/** The first group of a node, as `inspect()` has it. */
export function inspected(nodes: Nodes, name: string): Inspected {
  return (nodes.network(name).inspect() as unknown as { groups: [Inspected] }).groups[0];
}

interface Inspected {
  readonly incarnation: string | undefined;
  readonly last: { readonly index: number };
  readonly sessions: number;
  readonly position: number;
  readonly secrets: { readonly count: number; readonly peersWithoutFirst: readonly PeerId[] };
  readonly bonds: readonly { readonly peer: PeerId; readonly sinceUs: number }[];
}
