// `mosaik lead` with three real nodes.
import { deepEqual, equal, match } from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { mosaik } from "../cli/mosaik.ts";
import { type Service, Services } from "./services.ts";

describe("mosaik lead", () => {
  const services = new Services();
  let voters: Service[];
  before(async () => {
    voters = await services.startGroup(["ada", "bob", "cyd"]);
  });
  after(() => services.end());

  const lead = (on: Service | undefined, args: readonly string[]) =>
    mosaik(["lead", "orders", ...args], { MOSAIK_DATA_DIR: on?.dataDir ?? "" });
  const leaders = async (): Promise<string[]> => {
    const leading = await Promise.all(voters.map((voter) => voter.call("leader")));
    return voters.filter((_, index) => leading[index]).map(({ name }) => name);
  };

  it("hands over to a voter, from any node, by name or address", async () => {
    const [ada, bob, cyd] = voters;
    deepEqual(await lead(ada, ["cyd"]), { exitCode: 0, stdout: "cyd\n", stderr: "" });
    deepEqual(await leaders(), ["cyd"]);
    const { exitCode, stdout } = await lead(cyd, [bob?.address ?? "", "--json"]);
    equal(exitCode, 0);
    const { version, group, leader } = JSON.parse(stdout);
    deepEqual([version, group, leader.name, leader.address], [1, "orders", "bob", bob?.address]);
    deepEqual(await leaders(), ["bob"]);
  });

  it("without a name hands over to another voter", async () => {
    const [former = ""] = await leaders();
    const { exitCode, stdout } = await lead(voters[0], []);
    equal(exitCode, 0);
    deepEqual(await leaders(), [stdout.trim()]);
    equal(stdout.trim() === former, false);
  });

  it("refuses at once who is no voter, and who is dead", async () => {
    const unknown = await lead(voters[0], ["dan"]);
    equal(unknown.exitCode, 1);
    match(unknown.stderr, /^mosaik: no voter is called `dan`. The voters are .*bob \(127.0.0.1:\d+\)/);
    await lead(voters[0], ["ada"]);
    await voters[2]?.kill();
    const dead = await lead(voters[0], ["cyd"]);
    equal(dead.exitCode, 1);
    match(dead.stderr, /^mosaik: cyd does not answer, so it cannot lead\n$/);
  });
});
