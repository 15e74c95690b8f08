// `mosaik recover` reaches an in-memory member over the network.
import { equal, match } from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { Network } from "../../../src/index.ts";
import { Counter, type Counters } from "../../support/groups/nodes.ts";
import { runMain } from "./in-process.ts";

const SECRET = "a secret for the tests of recover";
const GROUP_SECRET = "and another one for the group";
const ACCEPT = ["--accept-data-loss", "visits"];

describe("mosaik recover without a data directory", () => {
  const folder = mkdtempSync(join(tmpdir(), "mosaik-recover-test-"));
  const networks: Network[] = [];
  const groups: Counters[] = [];
  let bootstrap: string | undefined;

  async function startNode(nodeName: string, dataDir?: string): Promise<Network> {
    const tags = ["writer", "voter"];
    const options = { listen: "127.0.0.1:0", secret: SECRET, nodeName, tags, bootstrap, dataDir };
    const network = await Network.create("shop", { ...options, logger: false });
    bootstrap ??= network.status().addresses[0];
    networks.push(network);
    return network;
  }

  before(async () => {
    for (const name of ["ada", "bob", "cyd"]) {
      const network = await startNode(name);
      const require = { write: { tags: ["writer"] }, vote: { tags: ["voter"] } };
      groups.push(network.groups.join("visits", { machine: Counter, expect: 3, secret: GROUP_SECRET, require }));
    }
    await groups[0]?.execute({ add: 7 }, { timeoutMs: 60_000 });
  });
  after(async () => {
    await Promise.all(networks.map((network) => network.close()));
    rmSync(folder, { recursive: true });
  });

  const recover = (args: readonly string[], variables: object = {}, group = "visits") =>
    runMain(["recover", group, "--network", "shop", "--timeout", "30s", ...args], {
      MOSAIK_SECRET: SECRET,
      MOSAIK_GROUP_SECRET: GROUP_SECRET,
      MOSAIK_TAGS: "writer,voter",
      MOSAIK_BOOTSTRAP: bootstrap,
      ...variables,
    });

  it("is rejected while the group has a leader, even with --force", async () => {
    const { exitCode, stderr } = await recover([...ACCEPT, "--force"]);
    equal(exitCode, 1);
    match(stderr, /the group has a leader/);
  });

  it("leaves a group on disk to an operator on its host, although a member in memory has a copy", async () => {
    const disks = [await startNode("dan", join(folder, "dan")), await startNode("eve", join(folder, "eve"))];
    const [script, ...others] = [networks[0] as Network, ...disks].map(({ groups }) =>
      groups.join("orders", { machine: Counter, expect: 3 }),
    );
    await script?.execute({ add: 1 }, { timeoutMs: 60_000 });
    await Promise.all(others.map((group) => group.when.online()));
    await Promise.all(disks.map((network) => network.close()));
    await script?.when.noQuorum();
    const { exitCode, stderr } = await recover(["--accept-data-loss", "orders", "--force"], {}, "orders");
    equal(exitCode, 1);
    match(stderr, /keeps its data on disk: run this command with `--data-dir`/);
    equal(script?.state, "no-quorum");
  });

  it("names both ways to reach a node", async () => {
    const { exitCode, stderr } = await recover([], { MOSAIK_BOOTSTRAP: undefined });
    equal(exitCode, 2);
    match(stderr, /--data-dir DIR.*--at HOST:PORT/);
  });

  it("shows the plan after the quorum is lost", async () => {
    // Members in memory give up their votes when they close, so they are disconnected first.
    const others = networks.slice(1, 3);
    await Promise.all(others.map((network) => network.update({ secret: `${SECRET}, changed` })));
    await groups[0]?.when.noQuorum();
    await Promise.all(others.map((network) => network.close()));
    const { stdout } = await recover([]);
    match(stdout, /1 of 3 voters is connected.*can be recovered from ada, at position 1 or later/s);
    match(stdout, /run: mosaik recover visits --accept-data-loss visits --network shop$/m);
  });

  it("needs the group's secret, `require.write` and `require.vote`", async () => {
    for (const [variables, reason] of [
      [{ MOSAIK_GROUP_SECRET: undefined }, /requires a group secret/],
      [{ MOSAIK_TAGS: "writer" }, /does not admit this command/],
      [{ MOSAIK_TAGS: "voter" }, /does not admit this command/],
    ] as const) {
      const { exitCode, stderr } = await recover(ACCEPT, variables);
      equal(exitCode, 3);
      match(stderr, reason);
    }
    equal(groups[0]?.state, "no-quorum");
  });

  it("recovers the group with its data", async () => {
    const { exitCode, stdout, stderr } = await recover(ACCEPT);
    equal(exitCode, 0, stderr);
    match(stdout, /^visits was recovered from ada, at position 1\./);
    equal((await groups[0]?.execute({ add: 1 }))?.result, 8);
  });
});
