// Clients and members move money between the same accounts, which all start at zero.
import { type CollectionGroup, defineMap } from "../../../../src/collections/index.ts";
import { RunViolation } from "../../invariants/index.ts";
import type { Actor } from "./actor.ts";
import { Counts, type Ledger } from "./ledger.ts";

export const Accounts = defineMap<number, number>("accounts");
const KEYS = [0, 1, 2, 3];

function drawTransfer({ random }: Actor<unknown>) {
  const from = random.pick(KEYS);
  return { from, to: random.pick(KEYS.filter((key) => key !== from)), amount: random.between(1, 1_000) };
}

export async function transferRemotely(actor: Actor, ledger: Ledger): Promise<void> {
  const { store } = actor;
  const accounts = store.collection(Accounts);
  const { from, to, amount } = drawTransfer(actor);
  await ledger.write(actor, "transfer", (id) =>
    store.transaction(async (on) => {
      const [left = 0, right = 0] = [await on(accounts).get(from), await on(accounts).get(to)];
      on(accounts).set(from, left - amount);
      on(accounts).set(to, right + amount);
      on(store.collection(Counts)).increment(id);
    }, actor.deadline()),
  );
}

/** Concurrent transfers conflict, so that remote ones meet a line of waiting calls. */
export async function transferOnMember(actor: Actor<CollectionGroup>, ledger: Ledger): Promise<void> {
  const { store } = actor;
  const accounts = store.collection(Accounts);
  checkSum(actor.name, [...accounts.values()]);
  const transfer = (id: number) => {
    const { from, to, amount } = drawTransfer(actor);
    return store.transaction((on) => {
      on(accounts).set(from, (accounts.get(from) ?? 0) - amount);
      on(accounts).set(to, (accounts.get(to) ?? 0) + amount);
      on(store.collection(Counts)).increment(id);
    }, actor.deadline());
  };
  await Promise.all(
    Array.from({ length: actor.random.between(1, 3) }, () => ledger.write(actor, "transfer", transfer)),
  );
}

/** Reads each account in a separate request. */
export async function audit(actor: Actor): Promise<void> {
  const reading = actor.store.transaction(async (on) => {
    const balances = [];
    for (const key of KEYS) balances.push((await on(actor.store.collection(Accounts)).get(key)) ?? 0);
    return balances;
  }, actor.deadline());
  const read = await actor.call("audit", reading);
  if (read.type === "ok") checkSum(actor.name, read.value.result);
}

export function checkSum(reader: string, balances: readonly number[]): void {
  if (balances.reduce((sum, balance) => sum + balance, 0) !== 0)
    throw new RunViolation("transactions", `${reader} sees the balances ${balances}, whose sum is not 0`);
}
