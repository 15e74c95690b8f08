// Clients and gateways next to the real code of the previous release. It needs the git history.
import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { openClient } from "../../../src/client/internal/index.ts";
import { defineMachine } from "../../../src/groups/index.ts";
import type { SimulatedNode } from "../../../src/sim/simulation.ts";
import { SESSION, TOKEN } from "../../features/gateway/kit.ts";
import { nodes, underSeeds } from "../../features/services/kit.ts";
import { GatewayCore, simulatedGateway } from "../../support/gateway.ts";
import { CURRENT, defineMap, releaseWith } from "../builds/builds.ts";
import { latestVersion } from "../builds/releases.ts";

const WITH_GATEWAY = { ...CURRENT, GatewayCore, openClient, defineMachine, defineMap };
const previous = await releaseWith<typeof WITH_GATEWAY>(
  latestVersion(),
  `export { openClient } from "./src/client/internal/index.ts";
  export { GatewayCore } from "./src/gateway/core.ts";
  export { defineMachine } from "./src/groups/index.ts";`,
);
const Orders = defineMap<string, number>("orders");
const Counter = {
  state: () => ({ value: 0 }),
  commands: { add: (state: { value: number }) => ++state.value },
};

/** Joins the collections and a counter, and serves both with the gateway of the node's own build. */
async function serveWith(build: typeof previous, node: SimulatedNode, expect: number) {
  const group = node.network.collections.join("shop", { expect });
  const counter = node.network.groups.join("counter", { expect, machine: build.defineMachine("counter", Counter) });
  await Promise.all([group.when.online(), counter.when.online()]);
  const options = { group, collections: [build.defineMap("orders")], machines: [counter], token: TOKEN };
  const { fetch } = simulatedGateway(options, build.GatewayCore);
  const results = async (body: object): Promise<unknown[]> => {
    const response = await fetch("", { body: JSON.stringify(body), headers: { authorization: `Bearer ${TOKEN}` } });
    return Object(await response.json()).answers.map(({ result, error }: never) => Object(error).code ?? result);
  };
  return { fetch, results };
}

test("clients and gateways of the previous release work with new ones, and each recognizes the other's calls", () =>
  underSeeds(async (sim) => {
    sim.creatorOf = ({ name }) => (name === "ada" ? CURRENT : previous).createNode;
    const [ada, bob] = await nodes(sim, "ada", "bob");
    const [served, old] = await Promise.all([serveWith(WITH_GATEWAY, ada, 2), serveWith(previous, bob, 2)]);
    const counts = { orders: 0, counter: 0 };
    const useEachClient = async (fetch: typeof served.fetch): Promise<void> => {
      for (const { openClient } of [WITH_GATEWAY, previous]) {
        const env = sim.world.env("client");
        const clock = { monotonicUs: () => env.clock.monotonicUs(), wallMs: () => env.clock.wallMs() + 3_600_000 };
        const wrongEnv = { clock, random: env.random, after: env.after.bind(env) };
        const client = openClient(wrongEnv, "http://127.0.0.1/", { token: TOKEN, fetch });
        for (const _ of [1, 2]) {
          equal((await client.collection(Orders).increment("count")).result, ++counts.orders);
          const add = async () => (await client.machine("counter").execute({ add: 1 } as never)).result;
          deepEqual(await Promise.all([add(), add(), add()]), [++counts.counter, ++counts.counter, ++counts.counter]);
        }
        await client.close();
      }
    };
    const set = (key: string) => ({ session: SESSION, seq: 1, calls: [["orders", "set", key, 1]] });
    for (const { fetch } of [served, old]) await useEachClient(fetch);
    deepEqual([await served.results(set("a")), await old.results(set("a"))], [[true], [true]]);
    deepEqual([await served.results(set("b")), await old.results(set("b"))], [["bad-option"], ["bad-option"]]);
  }));
