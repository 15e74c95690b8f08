import { type CollectionGroup, defineList, defineLocks, type Lease } from "../../../../src/collections/index.ts";
import { RunViolation } from "../../invariants/index.ts";
import type { Writer } from "./actor.ts";

export const Doors = defineLocks("doors");
/** The fencing tokens of the writes under the lock. */
export const Stamps = defineList<number>("stamps");
export const LEASE_MS = 5_000;
const KEY = "front";
export const FRONT_DOOR = { collection: Doors.name, key: KEY };

/** Clients and members compete for one lock. */
export class LockWorkload {
  readonly #leases = new Map<Lease, Writer>();
  /** The tokens of the fenced writes that failed as `not-applied`. */
  readonly #notApplied = new Set<number>();

  async operate(actor: Writer): Promise<void> {
    const { store, random } = actor;
    const method = random.pick(["acquire", "tryAcquire"] as const);
    const mayTimeOut = !actor.context.isCalm && random.chance(1, 2);
    const options = { leaseMs: LEASE_MS, ...(mayTimeOut && { timeoutMs: random.pick([2, 300, 4_000]) }) };
    const acquired = await actor.call(
      method,
      store.collection(Doors)[method](KEY, options),
      mayTimeOut ? ["timeout"] : [],
    );
    const lease = acquired.type === "ok" ? acquired.value : undefined;
    if (lease === undefined) return;
    this.#leases.set(lease, actor);
    await actor.sleep(random.between(1, random.pick([50, 50, 500, 2 * LEASE_MS])));
    const push = store.collection(Stamps).push(lease.token, { ...actor.deadline(), lease });
    if ((await actor.call("fenced push", push)).type === "failed") this.#notApplied.add(lease.token);
    await actor.call("release", lease.release());
    this.#leases.delete(lease);
  }

  /** Runs after every event. Frozen processes count too, because `isHeld` reads the clock. */
  checkHolders(): void {
    for (const [lease, actor] of this.#leases) if (!actor.isAlive()) this.#leases.delete(lease);
    if (this.#leases.size < 2) return;
    const held = [...this.#leases].filter(([{ isHeld }]) => isHeld);
    if (held.length < 2) return;
    const names = held.map(([{ token }, { name }]) => `${name} (token ${token})`);
    throw new RunViolation("lock-holders", `the lock is held by ${names.join(" and ")}`);
  }

  check(group: CollectionGroup): void {
    const tokens = [...group.collection(Stamps)];
    if (tokens.some((token, at) => token <= (tokens[at - 1] ?? 0)))
      throw new RunViolation("locks", `fenced writes were applied in the order ${tokens}`);
    const applied = tokens.find((token) => this.#notApplied.has(token));
    if (applied !== undefined)
      throw new RunViolation("remote-not-applied", `the fenced push of ${applied} failed, but was applied`);
    if (group.collection(Doors).holders(KEY).length > 0) throw new RunViolation("locks", "the lock is still held");
  }
}
