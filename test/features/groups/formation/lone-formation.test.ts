import { equal } from "node:assert/strict";
import { test } from "node:test";
import type { NetworkOptions } from "../../../../src/index.ts";
import { Simulation } from "../../../../src/sim/simulation.ts";
import { FIRST_SEED } from "../../../support/seeds.ts";

const bootstrap = ["10.0.0.1:7000", "10.0.0.2:7000"];
const CASES: readonly (readonly [string, NetworkOptions, number])[] = [
  ["several addresses", { bootstrap }, 1],
  ["a name of several hosts", { bootstrap: "pods:7000" }, 1],
  ["no address", {}, 0],
  ["one address", { bootstrap: "10.0.0.2:7000" }, 0],
  ["a name of one dual-stack host", { bootstrap: "pod:7000" }, 0],
  ["an ordinal", { bootstrap, formation: 0 }, 0],
  ["`formation: allowed`", { bootstrap, formation: "allowed" }, 0],
  ["`expect: 3`", { bootstrap, expect: 3 }, 0],
];

for (const [title, options, expected] of CASES) {
  test(`a node with ${title} ${expected === 1 ? "warns once" : "does not warn"} about a second group`, async () => {
    const simulation = new Simulation({ seed: FIRST_SEED });
    simulation.dns.name("pods", ["10.0.0.1", "10.0.0.2"]);
    simulation.dns.name("pod", ["10.0.0.1", "fd00::1"]);
    const lines: string[] = [];
    simulation.onLog = (_node, text) => lines.push(text);
    await simulation.world.run(async () => {
      const { network } = await simulation.addNode("ada", { expect: 1, ...options });
      for (const name of ["orders", "jobs"]) network.groups.join(name);
      await simulation.sleep(5_000);
    });
    equal(lines.filter((line) => line.includes("`expect: 1` and several bootstrap addresses")).length, expected);
  });
}
