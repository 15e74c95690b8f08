// `mosaik recover` after two of three voters are lost.
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { renameSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { mosaik } from "../cli/mosaik.ts";
import { type Service, Services } from "./services.ts";

describe("mosaik recover", () => {
  const services = new Services();
  let ada: Service;
  let others: Service[];
  before(async () => {
    [ada, ...others] = (await services.startGroup(["ada", "bob", "cyd"])) as [Service, ...Service[]];
    await ada.call("add", "first");
  });
  after(() => services.end());

  const recover = (args: readonly string[]) => mosaik(["recover", "orders", ...args], { MOSAIK_DATA_DIR: ada.dataDir });

  it("is refused while the group has a leader, and says so in the plan", async () => {
    const { stdout } = await recover([]);
    match(stdout, /^orders: 3 of 3 voters are connected, 2 needed\n/);
    match(stdout, /\n\nRecovery would be rejected on this node: the group has a leader/);
    const done = await recover(["--accept-data-loss", "orders"]);
    equal(done.exitCode, 1);
    match(done.stderr, /^mosaik: the group has a leader/);
  });

  it("without a terminal and the option changes nothing, and ends with 2", async () => {
    await Promise.all(others.map((other) => other.kill()));
    await ada.call("lost");
    const { exitCode, stdout, stderr } = await recover([]);
    equal(exitCode, 2);
    match(stdout, /^orders: 1 of 3 voters is connected, 2 needed\n/);
    match(stdout, /\n {2}ada {3}log ends at entry \d+ of Raft term \d+, the newest available \(this node\)\n/);
    match(stdout, /\n {2}bob {3}unreachable for \d+ s\n/);
    match(stdout, /\n- Commands stored only on bob and cyd will be lost.\n/);
    match(stderr, /nothing was changed/);
    for (const args of [["--accept-data-loss"], ["--accept-data-loss", "jobs"]]) {
      equal((await recover(args)).exitCode, 2);
    }
    const { version, refusal, voters } = JSON.parse((await recover(["--json"])).stdout);
    deepEqual([version, refusal, voters.length], [1, undefined, 3]);
    equal(await ada.call("voters"), 3);
  });

  it("says if a new node has a voter's name, before it advises a recovery", async () => {
    const [bob] = others as [Service];
    renameSync(bob.dataDir, `${bob.dataDir}-unmounted`);
    const newNode = await services.start("bob", { bootstrap: ada.address, expect: 3 });
    let stdout = "";
    while (!stdout.includes("new node")) ({ stdout } = await recover([]));
    match(
      stdout,
      /\n {2}bob {3}unreachable for \d+ s, and a new node has its name\n {2}cyd {3}unreachable for \d+ s\n/,
    );
    match(stdout, /\n\nbob most likely started with a wrong or empty data directory.*To proceed/s);
    await newNode.kill();
  });

  it("recovers the group, with all of this node's data, using the command that the plan prints", async () => {
    const dataDir = join(services.folder, "ada's data");
    symlinkSync(ada.dataDir, dataDir);
    const plan = await mosaik(["recover", "orders", "--data-dir", dataDir]);
    const [, command = ""] = /^Nothing has been changed\. To proceed, run: (mosaik .+)$/m.exec(plan.stdout) ?? [];
    const typed = execFileSync("sh", ["-c", `mosaik() { printf '%s\\n' "$@"; }; ${command}`], { encoding: "utf8" });
    const { exitCode, stdout, stderr } = await mosaik(typed.trimEnd().split("\n"));
    equal(stderr, "");
    equal(exitCode, 0);
    match(stdout, /^orders was recovered from this node, at position 1\./);
    await ada.call("ready");
    equal(await ada.call("voters"), 1);
    await ada.call("add", "second");
    deepEqual(await ada.call("all"), ["first", "second"]);
    ok((await recover([])).stdout.includes("rejected on this node"));
  });
});
