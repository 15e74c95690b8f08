import { randomBytes } from "node:crypto";
import { freePort } from "../test/support/children.ts";
import type { Route } from "./delay.ts";
import type { Host, Part } from "./hosts.ts";

/** The members of one group, one at each place. */
export interface Cluster {
  readonly members: readonly Part[];
  readonly secret: string;
  /** The address at which others reach the first member. */
  readonly address: string;
  /** The time in microseconds from the creation of the first node until all were online. */
  readonly formationUs: number;
}

/** The clock that all processes of a machine share (CLOCK_MONOTONIC), in microseconds. */
export function nowUs(): number {
  return Number(process.hrtime.bigint() / 1_000n);
}

/** The class of `nodes/` that a member uses, with its options besides the secret. */
export interface MemberKind {
  readonly module: string;
  readonly part: string;
  readonly options?: object;
}

const COUNTER: MemberKind = { module: "member", part: "Member" };

/**
 * Creates a group in a separate network. All nodes know the address of the first one, and each expects all members.
 *
 * @param route - members advertise only the ports that it returns
 */
export async function makeCluster(
  places: readonly Host[],
  kindOf = (_: number) => COUNTER,
  route?: Route,
): Promise<Cluster> {
  const secret = randomBytes(24).toString("base64url");
  const make = async (host: Host, number: number): Promise<Part> => {
    const { module, part, options } = kindOf(number);
    return host.make(module, part, { ...options, ...(route && (await addressesBehind(route))), secret });
  };
  const members = await Promise.all(places.map(make));
  const [first, ...others] = members;
  if (first === undefined) throw new RangeError("a cluster needs a place");
  const beganUs = nowUs();
  const address = await first.call<string>("create");
  await Promise.all(others.map((member) => member.call("create", address)));
  const online = await Promise.all(members.map((member) => member.call<number>("join", members.length)));
  // A lone group opens with its first command, so it has formed when that is acknowledged.
  if (others.length === 0) online.push(await first.call<number>("first"));
  return { members, secret, address, formationUs: Math.max(...online) - beganUs };
}

export async function addressesBehind(route: Route): Promise<{ listen: string; advertise: string }> {
  const port = await freePort();
  return { listen: `127.0.0.1:${port}`, advertise: `127.0.0.1:${await route(port)}` };
}

/** Returns the leader and the other members. */
export async function rolesOf({ members }: Cluster): Promise<{ leader: Part; followers: readonly Part[] }> {
  const leads = await Promise.all(members.map((member) => member.call<boolean>("isLeader")));
  const leader = members[leads.indexOf(true)];
  if (leader === undefined) throw new Error("nobody leads");
  return { leader, followers: members.filter((member) => member !== leader) };
}

export async function closeCluster({ members }: Cluster): Promise<void> {
  await Promise.all(members.filter(({ host }) => host.isAlive).map((member) => member.call("close")));
}
