// Written against version 0.9.0. Later versions must compile and run it unchanged.
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { defineClassMachine, defineMachine, MosaikError, Network } from "mosaik";

const Users = defineMachine("users", {
  state: () => ({ emails: new Set<string>() }),
  commands: {
    register: (state, email: string) => void state.emails.add(email),
    eraseAll: (state) => state.emails.clear(),
  },
});

class Ledger {
  apply(cents: number) {
    if (cents < 0) throw new Error("the database rejects the deposit");
  }
  query(_: null) {}
}

const dataDir = mkdtempSync(join(tmpdir(), "compaction-"));
const isOnDisk = (text: string): boolean =>
  readdirSync(dataDir, { recursive: true, encoding: "utf8" })
    .map((path) => join(dataDir, path))
    .some((path) => statSync(path).isFile() && readFileSync(path).includes(text));

const network = await Network.create("shop", { dataDir, expect: 1, listen: "127.0.0.1:0", logger: false });
const users = network.groups.join("users", { machine: Users });
await users.execute({ register: "ada@example.com" });
await users.execute("eraseAll");
const wasOnDisk = isOnDisk("ada@example.com");
await users.compact({ timeoutMs: 30_000 });
console.log(`on disk: ${wasOnDisk}, then ${isOnDisk("ada@example.com")}`);

const machine = defineClassMachine("ledger", () => new Ledger(), { commands: "unnamed", onThrow: "halt" });
const ledger = network.groups.join("ledger", { machine });
await ledger.execute(1_200);
await ledger
  .compact()
  .catch((error) => MosaikError.is(error, "compaction-failed") && console.log(error.details.reason));
await ledger.execute(-1).catch((error) => console.log(error.code));
await network.close();
rmSync(dataDir, { recursive: true });
