// A replicated counter stored in LMDB. Start three processes, each with a directory, its port and the other two ports:
//   node --import tsx examples/own-store/counter.ts FOLDER 7001 7002 7003
import { randomBytes } from "node:crypto";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { defineMachine, Network } from "mosaik";
import { databaseStorage } from "mosaik/stores";
import { lmdbDatabase } from "./lmdb.ts";

const Counter = defineMachine("counter", {
  state: () => ({ value: 0 }),
  commands: {
    add: (state, by: number) => {
      state.value += by;
      return state.value;
    },
  },
});

const [folder = "own-store-data", port = "0", ...others] = process.argv.slice(2);

const network = await Network.create("own-store", {
  identity: loadIdentity(join(folder, "identity")),
  listen: `127.0.0.1:${port}`,
  bootstrap: others.map((other) => `127.0.0.1:${other}`),
});
const group = network.groups.join("counter", {
  machine: Counter,
  expect: others.length + 1,
  storage: databaseStorage(lmdbDatabase(join(folder, "groups"))),
});

await group.when.online();
for (;;) {
  const { result } = await group.execute({ add: 1 });
  console.log(result);
  await network.clock.sleep(100);
}

/** Loads or creates this node's private key. You could keep it in your secret store instead. */
function loadIdentity(path: string): Uint8Array {
  mkdirSync(folder, { recursive: true });
  try {
    writeFileSync(path, randomBytes(32), { flag: "wx", mode: 0o600, flush: true });
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "EEXIST") throw error;
  }
  return readFileSync(path);
}
