// Clients on Node, Deno and Python write through nginx, which resends their requests when a server is killed.
import { deepEqual, equal, ok } from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { build } from "esbuild";
import { connect } from "../../../src/client/index.ts";
import { defineMap } from "../../../src/index.ts";
import { serveHere, TOKEN } from "../../features/cli/serve-kit.ts";
import { freePort, linesOf } from "../../support/children.ts";
import { ROOT } from "../../support/root.ts";
import { tool } from "./programs.ts";
import { ProxiedServers } from "./proxied-servers.ts";
import { findDeno } from "./proxy-programs.ts";

/** Each writer has one client for each. The short ones end during an outage, when the client has to decide what it knows. */
const TIMEOUTS_MS = [300, 2_000, 2_200, 2_400, 2_600, 2_800, 60_000];
/** With the time of a restart, it outlasts those timeouts. */
const OUTAGE_MS = 2_500;
/** One of the first two rounds kills the leader. Without a quorum, the last leaves writes that are stored but were never answered. */
const VICTIMS = [[0], [1, 2], [0, 1, 2]];
const WRITES_PER_ROUND = 50;
/** How often a write may be stored, by the outcome that its client reported. */
const ALLOWED: Readonly<Record<string, readonly number[]>> = { ok: [1], "not-applied": [0], unknown: [0, 1] };

it("no write through nginx is lost, doubled or falsely not-applied", { timeout: 300_000 }, async (t) => {
  const servers = await ProxiedServers.start(t, ["map:counts"]);
  // Its 503 in reply to a copy tempts a client to report `not-applied`.
  await using cutOff = await serveHere([
    "map:counts",
    "--expect",
    "3",
    "--at",
    `127.0.0.1:${await freePort()}`,
    "--http",
    "127.0.0.1:0",
  ]);
  const url = await servers.startNginx(nginxWith(new URL(cutOff.url).port));
  const writers = await startWriters(servers, url);
  const untilAllWrite = async (): Promise<void> => {
    const goals = writers.map((writer) => ({ writer, goal: writer.acknowledged + WRITES_PER_ROUND }));
    for (const { writer, goal } of goals) {
      while (writer.acknowledged < goal) {
        equal(writer.child.exitCode, null, `${writer.name} has exited`);
        await sleep(20, undefined, { signal: t.signal });
      }
    }
  };
  await untilAllWrite();
  for (const victims of VICTIMS) {
    await servers.kill(victims);
    if (victims.length === 3) await sleep(OUTAGE_MS);
    await servers.start(victims);
    await untilAllWrite();
  }
  await Promise.all(writers.map((writer) => writer.stop()));

  await using client = connect(url, { token: TOKEN, timeoutMs: 30_000 });
  const stored = new Map<string, number>();
  const counts = client.collection(defineMap<string, number>("counts"));
  for (const size = await counts.size(); stored.size < size; )
    for (const [key, count] of await counts.entries({ offset: stored.size })) stored.set(key, count);
  const outcomes = writers.flatMap((writer) => [...writer.outcomes]);
  const wrong = outcomes.filter(([key, outcome]) => !ALLOWED[outcome]?.includes(stored.get(key) ?? 0));
  deepEqual(
    wrong.map(([key, outcome]) => `${key} ended as ${outcome}, and was applied ${stored.get(key) ?? 0} times`),
    [],
  );
  const patient = outcomes.filter(([key, outcome]) => key.includes("/60000/") && outcome !== "ok");
  deepEqual(patient, [], "a write with a long timeout outlasts every failover");
  const resent = servers.nginxStatuses.filter((statuses) => statuses.includes(",")).length;
  ok(resent > 0, "nginx has resent no request");
  const unknown = outcomes.filter(([, outcome]) => outcome === "unknown").length;
  t.diagnostic(`${outcomes.length} writes, ${unknown} unknown, ${resent} requests resent by nginx`);
});

/** Unlike the configuration in serve.md, it passes on every 503, and never takes a server out. */
function nginxWith(backupPort: string): string {
  return `
    upstream mosaik {
      server host-1:8080 max_fails=0;
      server host-2:8080 max_fails=0;
      server host-3:8080 max_fails=0;
      server 127.0.0.1:${backupPort} backup;
    }
    server {
      listen 8080;
      location / { proxy_pass http://mosaik; proxy_next_upstream error timeout non_idempotent; }
    }`;
}

async function startWriters({ folder, children }: ProxiedServers, url: string): Promise<readonly Writer[]> {
  // Deno also gets the `node` export of the package.
  const outfile = join(folder, "writer.mjs");
  const entryPoints = [join(ROOT, "test/system/tools/ledger-writer.ts")];
  await build({ entryPoints, outfile, bundle: true, platform: "node", format: "esm", target: "node20" });
  const start = (name: string, path: string, args: readonly string[], env: NodeJS.ProcessEnv): Writer => {
    const child = spawn(path, [...args, url, TOKEN, name, ...TIMEOUTS_MS.map(String)], {
      cwd: folder,
      env,
      stdio: ["pipe", "pipe", "inherit"],
    });
    return new Writer(name, children.add(child));
  };
  const deno = findDeno();
  const python = {
    ...process.env,
    PYTHONPATH: join(ROOT, "clients/python/src"),
    PYTHONDONTWRITEBYTECODE: "1",
    no_proxy: "*",
  };
  return [
    start("node", process.execPath, [outfile], {}),
    start("deno", deno.path, ["run", "--allow-net=127.0.0.1", "--allow-env", outfile], deno.env),
    start("python", tool("python").path, [join(ROOT, "test/system/tools/ledger-writer.py")], python),
  ];
}

/** A client process, and the outcomes that it has printed. */
class Writer {
  readonly name: string;
  readonly child: ChildProcess;
  readonly outcomes = new Map<string, string>();
  acknowledged = 0;

  constructor(name: string, child: ChildProcess) {
    this.name = name;
    this.child = child;
    linesOf(child).on("line", (line) => {
      const [key = "", outcome = ""] = line.split(" ");
      this.outcomes.set(key, outcome);
      if (outcome === "ok") this.acknowledged++;
    });
  }

  async stop(): Promise<void> {
    this.child.stdin?.end();
    deepEqual(await once(this.child, "close"), [0, null], `${this.name} has failed`);
  }
}
