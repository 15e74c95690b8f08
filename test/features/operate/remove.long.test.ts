// `mosaik remove` after two of five voters are lost.
import { deepEqual, equal, match } from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { mosaik } from "../cli/mosaik.ts";
import { type Service, Services } from "./services.ts";

describe("mosaik remove", () => {
  const services = new Services();
  let [ada, bob, cyd, dan, eve]: Service[] = [];
  before(async () => {
    [ada, bob, cyd, dan, eve] = await services.startGroup(["ada", "bob", "cyd", "dan", "eve"]);
    await ada?.call("add", "first");
  });
  after(() => services.end());

  const remove = (args: readonly string[], on = ada) =>
    mosaik(["remove", "orders", ...args], { MOSAIK_DATA_DIR: on?.dataDir ?? "" });

  it("rejects a reachable voter, and a name that belongs to no voter", async () => {
    const alive = await remove(["dan", "--yes", "orders"]);
    deepEqual([alive.exitCode, alive.stdout], [1, ""]);
    match(alive.stderr, /^mosaik: dan is still reachable, and only a dead voter can be removed: stop it first/);
    match((await remove(["fay", "--yes", "orders"])).stderr, /^mosaik: no voter is called `fay`/);
  });

  it("without a terminal and `--yes` changes nothing, and ends with 2", async () => {
    await Promise.all([dan?.kill(), eve?.kill()]);
    const { exitCode, stdout, stderr } = await remove(["dan"]);
    equal(exitCode, 2);
    match(stdout, /^orders: 3 of 5 voters are connected, 3 needed\n/);
    match(stdout, /\n {2}dan {3}unreachable for \d+ s\n/);
    match(
      stdout,
      /\nWithout dan: 3 of 4 voters are connected, 3 needed.\nWithout eve as well: 3 of 3 voters are connected, 2 needed.\n/,
    );
    match(stdout, /\nNothing has been changed. To proceed, run: mosaik remove orders dan --yes orders\n$/);
    match(stderr, /nothing was changed/);
    for (const args of [["dan", "--yes"], ["dan", "--yes", "jobs"], []]) equal((await remove(args)).exitCode, 2);
    const { version, voter, voters } = JSON.parse((await remove(["dan", "--json"])).stdout);
    deepEqual([version, voter.name, voters.length], [1, "dan", 5]);
    equal(await ada?.call("voters"), 5);
  });

  it("removes lost voters one by one, from any node, so that the group survives one more loss", async () => {
    const first = await remove(["dan", "--yes", "orders"], bob);
    deepEqual([first.exitCode, first.stderr], [0, ""]);
    match(first.stdout, /^dan is no longer a voter of orders: 3 of 4 voters are connected, 3 needed.\n/);
    const second = await remove(["eve", "--yes", "orders", "--json"], cyd);
    equal(second.exitCode, 0);
    deepEqual(
      JSON.parse(second.stdout).voters.map(({ name }: { name: string }) => name),
      ["ada", "bob", "cyd"],
    );
    const status = await mosaik(["status", "--json"], { MOSAIK_NETWORK: "shop", MOSAIK_BOOTSTRAP: ada?.address ?? "" });
    const { verdict, problems, groups } = JSON.parse(status.stdout);
    deepEqual([verdict, problems, groups[0].voters], ["well", [], 3], "nobody is missed any more");
    await cyd?.kill();
    await ada?.call("add", "second");
    deepEqual(await ada?.call("all"), ["first", "second"]);
  });

  it("refuses a living one of three if another is dead: the rest would be no majority", async () => {
    const { exitCode, stderr } = await remove(["bob", "--yes", "orders"]);
    equal(exitCode, 1);
    match(
      stderr,
      /^mosaik: bob is still reachable, and the group would lose its quorum without it: restart or replace/,
    );
    equal(await ada?.call("voters"), 3);
  });
});
