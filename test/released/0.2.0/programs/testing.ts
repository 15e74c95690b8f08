// Written against version 0.2.0. Later versions must compile and run it unchanged.
import { equal, ok, throws } from "node:assert/strict";
import { command, defineMachine, defineMap, Rejection } from "mosaik";
import { checkMachine, localCollections, localMachine, STORAGE_CONFORMANCE } from "mosaik/testing";
import { z } from "zod";

const Account = defineMachine("account", {
  state: () => ({ balance: 0 }),
  commands: {
    deposit: (account, amount: number) => (account.balance += amount),
    withdraw: command(z.number(), (account: { balance: number }, amount) => {
      if (amount > account.balance) throw new Rejection("overdrawn");
      return (account.balance -= amount);
    }),
  },
  queries: { balance: (account) => account.balance },
});

const account = localMachine(Account, { seed: 1, startMs: 0 });
equal(account.execute({ deposit: 5 }) satisfies number, 5);
throws(() => account.execute({ withdraw: 6 }), { name: "Rejection", reason: "overdrawn" });
account.restart();
checkMachine(Account, { runs: 3, commands: (random) => (random() < 0.5 ? { deposit: 2 } : { withdraw: 1 }) });

const group = localCollections();
const sessions = group.collection(defineMap<string, string>("sessions"));
await sessions.set("ada", "token", { ttlMs: 1_000 });
ok(sessions.has("ada"));
await group.advance(2_000);
ok(STORAGE_CONFORMANCE.some(({ name, run }) => name !== "" && typeof run === "function"));
console.log(account.query("balance"), sessions.size);
await group.close();
