import { equal } from "node:assert/strict";
import { defineMachine, MosaikError, Network } from "mosaik";
import { simulate } from "mosaik/sim";
import { localMachine } from "mosaik/testing";
import { issueJwt, jwtValidator } from "mosaik/tickets";

const Counter = defineMachine("counter", {
  state: () => ({ value: 0 }),
  commands: { add: (counter, by) => (counter.value += by) },
  queries: { value: (counter) => counter.value },
});

const network = await Network.create("importing");
const visits = network.groups.join("visits", { machine: Counter, expect: 1 });
equal((await visits.execute({ add: 3 })).result, 3);
equal((await visits.query("value")).result, 3);
const key = new Uint8Array(32).fill(7);
const ticket = issueJwt({ key, peer: network.peerId, expiresInMs: 60_000 });
equal(jwtValidator({ keys: key }).validate(ticket, network.discovery.self) > ticket.expires, true);
await network.close();
try {
  await visits.execute({ add: 1 });
  throw new Error("a closed network took a command");
} catch (error) {
  if (!(error instanceof MosaikError)) throw error;
}

equal(localMachine(Counter).execute({ add: 2 }), 2);
await simulate(async (sim) => {
  const { ada, bob } = await sim.group(Counter, ["ada", "bob", "cyd"]);
  await ada.group.execute({ add: 5 });
  equal((await bob.group.query("value")).result, 5);
});
