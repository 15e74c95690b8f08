// Written against version 0.10.0. Later versions must compile and run it unchanged.
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { defineClassMachine, defineMachine, MosaikError, Network } from "mosaik";
import { checkMachine } from "mosaik/testing";

class Bank {
  #deposits: number[] = [];

  apply(cents: number) {
    this.#deposits.push(cents);
  }
  query(_what: "count") {
    return this.#deposits.length;
  }
  snapshot() {
    return [[...this.#deposits]];
  }
  restore(chunks: Iterable<unknown>) {
    this.#deposits = [...chunks].flat() as number[];
  }
}
const Banks = defineClassMachine("bank", () => new Bank(), { commands: "unnamed", concurrentSnapshots: true });
checkMachine(Banks, { commands: (random) => Math.floor(random() * 100) });

const Words = defineMachine("words", {
  concurrentSnapshots: true,
  state: () => ({ words: new Map<string, { count: number }>() }),
  commands: { add: ({ words }, word: string) => void words.set(word, { count: 1 }) },
  queries: { size: ({ words }) => words.size },
});

const dataDir = mkdtempSync(join(tmpdir(), "mosaik-"));
const network = await Network.create("bank", { dataDir, expect: 1, listen: "127.0.0.1:0", logger: false });
const tuning = { snapshotEveryEntries: 8 };
const open = () =>
  [
    network.groups.join("bank", { machine: Banks, tuning }),
    network.groups.join("words", { machine: Words, tuning }),
  ] as const;

let [bank, words] = open();
for (let count = 0; count < 20; count++) await Promise.all([bank.execute(100), words.execute({ add: `${count}` })]);
await Promise.all([bank.close(), words.close()]);
[bank, words] = open();
console.log(`${(await bank.query("count")).result} deposits, ${(await words.query("size")).result} words`);

await network.groups.discard("bank").catch((error) => console.log(MosaikError.is(error, "group-open") && error.code));
await bank.close();
await network.groups.discard("bank", { erase: true });
[bank] = [network.groups.join("bank", { machine: Banks })];
console.log(`${(await bank.query("count")).result} deposits`);
await network.close();
rmSync(dataDir, { recursive: true });
