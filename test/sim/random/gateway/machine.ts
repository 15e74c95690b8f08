import type { CollectionGroup } from "../../../../src/collections/index.ts";
import type { AnyMachine, ExecuteOptions, Group } from "../../../../src/groups/index.ts";
import type { Actor } from "./actor.ts";
import { Counts, type Ledger } from "./ledger.ts";

const NAME = "counter";

/**
 * What a gateway sees of a state machine's group. Each `execute` is a new command of the member, so a copy that the gateway lets through counts twice.
 * It goes to the collections group, because the faults of a run preserve only that group's quorum. A keyed command is idempotent, so it
 * tests only what the client reports after its resends.
 */
export function machineOn(group: CollectionGroup): Group<AnyMachine> {
  const counts = group.collection(Counts);
  const execute = (id: number, { idempotencyKey, ...deadline }: ExecuteOptions) =>
    idempotencyKey === undefined ? counts.increment(id, 1, deadline) : counts.set(id, 1, deadline);
  return {
    name: NAME,
    execute,
    get state() {
      return group.state;
    },
    get position() {
      return group.position;
    },
  } as unknown as Group<AnyMachine>;
}

export async function execute(actor: Actor, ledger: Ledger): Promise<void> {
  const isKeyed = actor.random.chance(1, 3);
  await ledger.write(actor, "execute", (id) => {
    const options = { ...actor.deadline(), ...(isKeyed && { idempotencyKey: `${id}` }) };
    return actor.store.machine(NAME).execute(id as never, options);
  });
}
