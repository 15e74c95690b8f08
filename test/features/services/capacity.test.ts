// What happens to a call when no server has room for it.
import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { hold, nodes, serveName, underSeeds, Work } from "./kit.ts";

/** The reply of a call, or the code of its error. */
const outcomeOf = (call: Promise<unknown>): Promise<unknown> => call.catch(({ code }) => code);

test("the calls of all clients together stay within a server's `concurrency`", () =>
  underSeeds(async (sim) => {
    const [ada, bob, cyd] = await nodes(sim, "ada", "bob", "cyd");
    const { held } = hold(ada, { concurrency: 2 });
    for (const { network } of [bob, cyd]) {
      const client = network.services.connect(Work);
      for (const request of [1, 2]) void outcomeOf(client.call(request));
    }
    await sim.sleep(2_000);
    equal(held.length, 2);
  }));

test("a slot is free again when its handler returns after the caller has died", () =>
  underSeeds(async (sim) => {
    const [ada, bob] = await nodes(sim, "ada", "bob");
    const { held } = hold(ada, { concurrency: 1 });
    void outcomeOf(bob.network.services.connect(Work).call("first"));
    await sim.sleep(1_000);
    bob.crash();
    await sim.sleep(1_000);
    held[0]?.reply();
    void outcomeOf(ada.network.services.connect(Work).call("second"));
    await sim.sleep(1_000);
    deepEqual(
      held.map(({ request }) => request),
      ["first", "second"],
    );
  }));

test("a call that finds no server fails at its deadline", () =>
  underSeeds(async (sim) => {
    const [ada] = await nodes(sim, "ada");
    const call = outcomeOf(ada.network.services.connect(Work).call(1, { timeoutMs: 500 }));
    equal(await Promise.race([call, sim.sleep(1_000)]), "no-server");
  }));

test("a call that crosses the close of its server goes to the next server", () =>
  underSeeds(async (sim) => {
    const [ada, bob] = await nodes(sim, "ada", "bob");
    const { server } = serveName(ada, 0);
    const client = bob.network.services.connect(Work);
    await client.when.online();
    const call = outcomeOf(client.call("crossing"));
    await server.close();
    serveName(ada, 0);
    equal(await call, "ada");
  }));
