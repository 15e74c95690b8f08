const { equal } = require("node:assert/strict");
const { defineMachine, MosaikError, Network } = require("mosaik");
const { simulate } = require("mosaik/sim");
const { localMachine } = require("mosaik/testing");
const { issueJwt, jwtValidator } = require("mosaik/tickets");

const Counter = defineMachine("counter", {
  state: () => ({ value: 0 }),
  commands: { add: (counter, by) => (counter.value += by) },
  queries: { value: (counter) => counter.value },
});

async function main() {
  const network = await Network.create("requiring");
  const visits = network.groups.join("visits", { machine: Counter, expect: 1 });
  equal((await visits.execute({ add: 3 })).result, 3);
  equal((await visits.query("value")).result, 3);
  const key = new Uint8Array(32).fill(7);
  const ticket = issueJwt({ key, peer: network.peerId, expiresInMs: 60_000 });
  equal(jwtValidator({ keys: key }).validate(ticket, network.discovery.self) > ticket.expires, true);
  await network.close();
  await visits.execute({ add: 1 }).then(
    () => process.exit(1),
    (error) => equal(error instanceof MosaikError, true),
  );

  equal(localMachine(Counter).execute({ add: 2 }), 2);
  await simulate(async (sim) => {
    const { ada, bob } = await sim.group(Counter, ["ada", "bob", "cyd"]);
    await ada.group.execute({ add: 5 });
    equal((await bob.group.query("value")).result, 5);
  });
}

main();
