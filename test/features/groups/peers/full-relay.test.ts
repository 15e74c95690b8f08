import { equal, match } from "node:assert/strict";
import { test } from "node:test";
import { RelayServer } from "../../../../src/relay/relay-server.ts";
import { RelayFull } from "../../../../src/transport/index.ts";
import { Counter } from "../../../sim/stories/cast.ts";
import { asStorySim } from "../../../sim/stories/story-sim.ts";
import { simulate } from "../../../support/simulate.ts";

test("a node that could form a group alone waits for a member behind a full relay, and reports the limit", (t) =>
  simulate(
    async (plain) => {
      const sim = asStorySim(plain);
      const start = async (name: string) => {
        const { network } = await sim.simulation.addNode(name, { bootstrap: "10.0.0.1:7000" }, { nat: name });
        return { network, group: network.groups.join("counter", { machine: Counter, expect: 1 }) };
      };
      await sim.simulation.addNode("relay", { relay: true });
      await (await start("bob")).group.execute({ add: 1 });
      const full = t.mock.method(RelayServer.prototype, "openCircuit", () => {
        throw new RelayFull("the relay has reached its limit of 2048 circuits");
      });
      const { network, group } = await start("ada");
      const written = group.execute({ add: 1 }, { timeoutMs: 60_000 });
      await sim.sleep(30_000);
      const { problems } = network.status();
      full.mock.restore();
      equal((await written).result, 2);
      match(problems.map(({ message }) => message).join(), /its limit of 2048 circuits/);
    },
    { seeds: 1, faults: {} },
  ));
