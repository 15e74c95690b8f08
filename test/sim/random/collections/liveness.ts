// The checks with which a run ends: after the faults, and without an operator, the group must still be usable.
import type { SimulatedNode } from "../../../../src/sim/simulation.ts";
import { defineLocks, defineMap } from "../../../compat/builds/builds.ts";
import { RunViolation } from "../../invariants/index.ts";
import { comes } from "../nodes/operators.ts";
import { type Client, type Home, pause } from "./client.ts";
import { LEASE_MS, LOCKS } from "./locks.ts";
import { HEAL_MS, type Members } from "./members.ts";

const Probes = defineMap<string, number>("probes");
export const RENEW_EVERY_MS = LEASE_MS / 3;
/** Covers an election, and the expiry of a dead holder's lease. */
const SERVE_MS = 30_000;

interface NamedLock {
  readonly collection: string;
  readonly key: string;
}

/**
 * Takes each lock that the run has used. All members keep writing meanwhile, because a forgotten claim expires once its process is idle.
 *
 * @param others - locks that `members.locks` does not know
 * @throws RunViolation `locks`
 */
export async function takeEveryLock(
  members: Members,
  others: readonly NamedLock[] = [],
  withinMs = SERVE_MS,
): Promise<void> {
  const { context, homes, locks } = members;
  const left = new Set([...others, ...Array.from(locks.keys, (key) => ({ collection: LOCKS, key }))]);
  for (const home of homes) {
    start(members, home, async (client) => {
      while (left.size > 0) {
        await write(client);
        await comes(context, RENEW_EVERY_MS, () => left.size === 0);
      }
    });
  }
  for (const lock of left) {
    start(members, context.simulation.random.pick(homes), async (client) => {
      await take(client, lock);
      left.delete(lock);
    });
  }
  if (await comes(context, withinMs, () => left.size === 0)) return;
  const keys = Array.from(left, ({ key }) => key).join(", ");
  throw new RunViolation("locks", `${withinMs} ms after the faults, these locks cannot be taken: ${keys}`);
}

/** Kills as many members as the group can spare. Each survivor must then write, read strongly and take a lock. @throws RunViolation `waits-end` */
export async function serveWithBareMajority(members: Members): Promise<void> {
  const { context, cast } = members;
  const { random } = context.simulation;
  const nodes = members.homes.map(({ node }) => node);
  await members.expect("the group can spare any member", HEAL_MS, () =>
    nodes.every((node) => cast.isMajorityWithout([node])),
  );
  const victims: SimulatedNode[] = [];
  while (nodes.length > 0) {
    const picked = nodes.splice(random.below(nodes.length), 1);
    if (cast.isMajorityWithout([...victims, ...picked])) victims.push(...picked);
  }
  context.isCalm = false;
  for (const node of victims) node.crash({ silent: random.chance(1, 2) });
  const waiting = new Set(members.homes);
  for (const home of waiting) {
    start(members, home, async (client) => {
      while (!((await write(client)) && (await read(client)))) await pause(home, 100);
      await take(client, { collection: LOCKS, key: "majority" });
      waiting.delete(home);
    });
  }
  if (!(await comes(context, SERVE_MS, () => waiting.size === 0)))
    throw new RunViolation(
      "majority-serves",
      `a bare majority does not serve within ${SERVE_MS} ms: ${cast.describe()}`,
    );
}

function start(members: Members, home: Home, program: (client: Client) => Promise<void>): void {
  members
    .addClient(home)
    .runProgram(program)
    .catch((error: unknown) => members.context.simulation.world.fail(error));
}

async function write(client: Client): Promise<boolean> {
  const probes = client.group.collection(Probes);
  return (await client.call("set", (options) => probes.set("latest", client.unique(), options))).type === "ok";
}

async function read(client: Client): Promise<boolean> {
  return (await client.call("sync", (options) => client.group.sync(options))).type === "ok";
}

async function take({ group }: Client, { collection, key }: NamedLock): Promise<void> {
  const lease = await group.collection(defineLocks(collection)).acquire(key, { leaseMs: LEASE_MS });
  await lease.release();
}
