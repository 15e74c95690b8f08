// Voters that start with the wrong data directory are reported as new nodes, before any advice to recover the group.
import { deepEqual, doesNotMatch, match } from "node:assert/strict";
import { scenario } from "../../../support/groups/nodes.ts";
import { expectProblem } from "../../../support/groups/problem-kit.ts";
import { statusCommand } from "../../inspection/status-kit.ts";
import { restartAsNew, startOrders } from "./replaced-voters-kit.ts";

const SEEDS = [1, 2];
const DIRECTORY_FIRST = /^(?:(?!mosaik recover).)*wrong or empty data directory/;

for (const [title, optionsOf, common] of [
  ["at the same addresses", () => ({}), "address"],
  ["at the same addresses, with the host's name", () => ({ nodeName: "host" }), "address"],
  ["without a data directory", () => ({}), "address"],
  ["at different addresses", () => ({}), "name"],
] as const) {
  scenario(
    `two of three voters come back as new nodes ${title}`,
    async (nodes) => {
      await startOrders(nodes, optionsOf);
      for (const name of ["bob", "cyd"]) await nodes.network(name).close();
      for (const name of ["bob", "cyd"]) {
        const own = title === "without a data directory" ? { disk: undefined } : {};
        await restartAsNew(nodes, common === "name" ? `${name}-2` : name, { nodeName: name, ...optionsOf(), ...own });
      }
      await nodes.sleep(15_000);
      const { problems } = (await statusCommand(nodes)()).json;
      const lost = problems.filter(({ code }) => code === "no-quorum");
      deepEqual(lost.length, 1);
      match(lost[0]?.message ?? "", new RegExp(`(\\(a new node has its ${common}\\).*){2}`));
      for (const { message } of problems) if (message.includes("recover")) match(message, DIRECTORY_FIRST);
    },
    SEEDS,
  );
}

scenario(
  "one voter that comes back as a new node is reported while it is missing",
  async (nodes) => {
    await startOrders(nodes);
    await nodes.network("bob").close();
    await restartAsNew(nodes, "bob", { nodeName: "bob" });
    await nodes.sleep(2_000);
    await expectProblem(nodes, "ada", "voter-lost", /`bob`.*\(a new node has its address\).*data directory/);
  },
  SEEDS,
);

scenario(
  "voters in memory come back as new nodes without any word about a data directory",
  async (nodes) => {
    await startOrders(nodes, () => ({ disk: undefined }));
    for (const name of ["bob", "cyd"]) nodes.kill(name);
    for (const name of ["bob", "cyd"]) await restartAsNew(nodes, name, { nodeName: name, disk: undefined });
    for (let second = 0; second < 15; second++) {
      await nodes.sleep(1_000);
      for (const name of ["ada", "bob"])
        doesNotMatch(JSON.stringify(nodes.network(name).status().problems), /new node/);
    }
  },
  SEEDS,
);
