// One process has one copy of the package, however its files load it.
import { equal } from "node:assert/strict";
import { createRequire } from "node:module";
import * as imported from "mosaik";
import { localMachine } from "mosaik/testing";

const required = createRequire(import.meta.url)("mosaik");

const Counter = required.defineMachine("counter", {
  state: () => ({ value: 0 }),
  commands: { add: (counter, by) => (counter.value += by) },
});
equal(localMachine(Counter).execute({ add: 2 }), 2);

const network = await imported.Network.create("both");
const visits = network.groups.join("visits", { machine: Counter, expect: 1 });
equal((await visits.execute({ add: 3 })).result, 3);
await network.close();
const error = await visits.execute({ add: 1 }).catch((reason) => reason);
equal(error instanceof required.MosaikError, true);
equal(error instanceof imported.MosaikError, true);
