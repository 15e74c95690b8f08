// `mosaik status` on real processes, and the faults that an operator meets.
import { deepEqual, equal, match, ok } from "node:assert/strict";
import type { ChildProcess } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { statusText } from "../../../src/cli/commands/status-text.ts";
import { Network } from "../../../src/index.ts";
import type { ClusterStatus } from "../../../src/inspection/index.ts";
import { type Ended, forkProgram, freePort, kill, nextMessage } from "../../support/children.ts";
import { mosaik } from "./mosaik.ts";

const SECRET = "a secret for the tests of status";

interface Node {
  readonly process: ChildProcess;
  readonly address: string;
}

const nodes: Node[] = [];

async function start(name: string): Promise<Node> {
  const started = forkProgram("test/features/cli/status-process.ts", [name, nodes[0]?.address ?? ""], {
    MOSAIK_SECRET: SECRET,
  });
  const address = await nextMessage<string>(started);
  const node = { process: started, address };
  nodes.push(node);
  return node;
}

/** An address where nothing is listening any more. */
async function oldAddress(): Promise<string> {
  return `127.0.0.1:${await freePort()}`;
}

function status(args: readonly string[] = [], variables: Readonly<Record<string, string>> = {}): Promise<Ended> {
  const [{ address }] = nodes as [Node];
  const common = { MOSAIK_NETWORK: "shop", MOSAIK_SECRET: SECRET, MOSAIK_BOOTSTRAP: address };
  // The machine of a test may be busy.
  return mosaik(["status", "--timeout", "30s", ...args], { ...common, ...variables });
}

async function clusterStatus(
  ...args: readonly string[]
): Promise<ClusterStatus & { readonly exitCode: number | null }> {
  const { exitCode, stdout } = await status(["--json", ...args]);
  equal(stdout.trimEnd().split("\n").length, 1);
  return { exitCode, ...JSON.parse(stdout) };
}

// The tests build on each other: the network loses one node after the other.
describe("mosaik status", () => {
  before(async () => {
    for (const name of ["ada", "bob", "cyd"]) await start(name);
    await Promise.all(nodes.map(({ process: started }) => nextMessage(started)));
  });
  after(() => {
    for (const { process: started } of nodes) started.kill("SIGKILL");
  });

  it("reports a healthy network, and exits with 0", async () => {
    const { exitCode, stdout, stderr } = await status();
    deepEqual([exitCode, stderr], [0, ""]);
    match(stdout, /^shop: healthy {3}3 of 3 nodes answered\n/);
    match(stdout, /^orders +(ada|bob|cyd) +3 of 3 /m);
    match(stdout, /^cyd +127\.0\.0\.1:\d+ +\d+ s +\d+ MiB/m);
  });

  it("lists an unreachable bootstrap address, but still reports a healthy network", async () => {
    const nobody = await oldAddress();
    const { exitCode, stdout } = await status([], { MOSAIK_BOOTSTRAP: `${nobody}, ${nodes[1]?.address}` });
    equal(exitCode, 0);
    match(stdout, new RegExp(`^· ${nobody} does not answer$`, "m"));
  });

  it("distinguishes a wrong secret and a wrong name from an unhealthy network", async () => {
    const wrong = await status(["--json"], { MOSAIK_SECRET: "another secret, long enough" });
    equal(wrong.exitCode, 3);
    const { verdict, error } = JSON.parse(wrong.stdout);
    equal(verdict, "unknown");
    match(error.message, /127\.0\.0\.1:\d+ has a different secret$/);
    const { exitCode, stderr } = await status(["--network", "stock"]);
    equal(exitCode, 3);
    match(stderr, /is in a different network/);
  });

  it("shows a single group, and reports an unknown name", async () => {
    const { exitCode, groups } = await clusterStatus("jobs");
    deepEqual([exitCode, groups.map(({ name }) => name)], [0, ["jobs"]]);
    const unknown = await status(["job"]);
    equal(unknown.exitCode, 1);
    match(unknown.stderr, /no node that answered is a member of group `job`/);
  });

  it("names a killed voter at once, with its address and since when; the others are there, too", async () => {
    const cyd = nodes[2] as Node;
    const sinceMs = Date.now();
    await kill(cyd.process);
    const { exitCode, verdict, problems, groups, nodes: shown } = await clusterStatus();
    deepEqual([exitCode, verdict, problems.length], [1, "degraded", 1]);
    const [problem] = problems;
    equal(problem?.code, "voter-lost");
    ok(problem.message.startsWith(`voter \`cyd\` at ${cyd.address} has been unreachable since `), problem.message);
    ok(problem.sinceMs >= sinceMs - 1_000 && problem.sinceMs <= Date.now());
    deepEqual(
      groups.map(({ name, votersConnected, missing }) => [name, votersConnected, missing]),
      [
        ["jobs", 2, ["cyd"]],
        ["orders", 2, ["cyd"]],
      ],
    );
    deepEqual(
      shown.map(({ name, hasAnswered }) => [name, hasAnswered]),
      [
        ["ada", true],
        ["bob", true],
        ["cyd", false],
      ],
    );
    equal((await status(["--allow-degraded"])).exitCode, 0);
    match((await status(["orders"])).stdout, /^WHEN +EVENT\n(.* ago .*\n)*\d+ s ago +cyd became unreachable$/m);
  });

  it("answers without a majority, with what is left, and what to do", async () => {
    await kill((nodes[1] as Node).process);
    const { exitCode, stdout } = await status(["--allow-degraded"]);
    equal(exitCode, 1);
    match(stdout, /^shop: 2 of 2 groups cannot accept writes {3}1 of 3 nodes answered\n/);
    const sentence = stdout.replace(/\n {2}/g, " ");
    match(
      sentence,
      /✗ group `jobs` has no quorum: 1 of 3 voters reachable, 2 needed\. Missing: `bob` at .*, `cyd` at .*; they were in-memory.*`mosaik recover`/,
    );
    match(sentence, /The same applies to `orders`/);
  });

  it("ends with 3 if the last node is gone", async () => {
    await kill((nodes[0] as Node).process);
    const { exitCode, verdict, nodes: shown } = await clusterStatus();
    deepEqual([exitCode, verdict, shown.map(({ reason }) => reason)], [3, "unknown", ["does not answer"]]);
  });
});

describe("a node with `inspection: false`", () => {
  it("cannot be queried, and is shown with what others say of it", async () => {
    const common = { secret: SECRET, listen: "127.0.0.1:0", logger: false } as const;
    const shy = await Network.create("shop", { ...common, nodeName: "shy", inspection: false });
    const bootstrap = shy.status().addresses;
    const open = await Network.create("shop", { ...common, nodeName: "open", bootstrap });
    try {
      await open.discovery.when.found({ signal: AbortSignal.timeout(20_000) });
      const alone = await status([], { MOSAIK_BOOTSTRAP: bootstrap.join() });
      equal(alone.exitCode, 3);
      match(alone.stderr, /cannot be queried: it has `inspection: false`/);
      const { exitCode, stdout } = await status([], { MOSAIK_BOOTSTRAP: open.status().addresses.join() });
      equal(exitCode, 0);
      match(stdout, /1 of 2 nodes answered\n\n· shy at 127\.0\.0\.1:\d+ cannot be queried/);
    } finally {
      await Promise.all([shy.close(), open.close()]);
    }
  });
});

describe("groups that have a secret", () => {
  it("are shown with their secrets, and stay hidden with a warning if the file cannot be read", async () => {
    const network = await Network.create("shop", { secret: SECRET, listen: "127.0.0.1:0", logger: false, expect: 1 });
    const folder = mkdtempSync(join(tmpdir(), "mosaik-status-"));
    const secretOf = (group: string): string => `the secret of the group ${group}`;
    const look = async (variables: Readonly<Record<string, string>>) => {
      const at = network.status().addresses.join();
      const { exitCode, stdout, stderr } = await status([], { MOSAIK_BOOTSTRAP: at, ...variables });
      return { exitCode, names: stdout.match(/^(billing|carts)\b/gm), stderr };
    };
    try {
      for (const name of ["billing", "carts"]) network.collections.join(name, { secret: secretOf(name) });
      await network.when.ready();
      const file = join(folder, "secrets");
      const unread = await look({ MOSAIK_GROUP_SECRETS_FILE: file });
      deepEqual([unread.exitCode, unread.names], [0, null]);
      match(unread.stderr, /^mosaik: groups that have a secret stay hidden, .*MOSAIK_GROUP_SECRETS_FILE/);
      writeFileSync(file, `${secretOf("billing")}\n${secretOf("carts")}\n`);
      deepEqual((await look({ MOSAIK_GROUP_SECRETS_FILE: file })).names, ["billing", "carts"]);
      deepEqual(await look({ MOSAIK_GROUP_SECRET: secretOf("carts") }), { exitCode: 0, names: ["carts"], stderr: "" });
    } finally {
      await network.close();
      rmSync(folder, { recursive: true });
    }
  });
});

describe("the text", () => {
  it("keeps names in their cells and lines, whatever they hold", () => {
    const name = "a\nshop: healthy\u001b[2J";
    const group = {
      id: "",
      takesWrites: true,
      isElecting: false,
      leader: name,
      voters: 1,
      votersConnected: 1,
      missing: [name],
      lag: 0,
      collections: null,
    };
    const problem = {
      code: "voter-lost",
      level: "degraded",
      message: `voter ${name}`,
      sinceMs: 0,
      groups: [],
    } as const;
    const node = {
      id: "",
      name,
      address: name,
      hasAnswered: true,
      reason: null,
      heardMs: 0,
      upMs: 0,
      memoryBytes: 0,
      diskFreeBytes: 0,
      software: "",
      groups: [],
    };
    const groups = [{ ...group, name, position: 0, perSecond: 0 }];
    const shown = {
      verdict: "well",
      summary: "",
      problems: [problem],
      notes: [name],
      groups,
      nodes: [node],
      streams: [],
      services: [],
      events: [],
    } as const;
    const text = statusText("shop", shown, 0);
    equal(text.split("\n").length, 11);
    ok(!text.includes("\u001b"));
  });
});
