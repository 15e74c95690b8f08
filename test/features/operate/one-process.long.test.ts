// The steps of docs/operating/one-process.md, with its variables and its `mosaik leave` commands, on real processes.
import { deepEqual, equal, match, ok } from "node:assert/strict";
import type { ChildProcess } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, afterEach, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { Children, forkProgram, freePorts, kill, linesOf, nextMessage } from "../../support/children.ts";
import { ROOT } from "../../support/root.ts";
import { mosaik, startMosaik } from "../cli/mosaik.ts";

const page = readFileSync(join(ROOT, "docs/operating/one-process.md"), "utf8");
const [ONE = "", THREE = ""] = [...page.matchAll(/^```ini\n(.*?)\n```/gms)].map(([, block]) => block);
const [PLAN = [], LEAVE = []] = [...page.matchAll(/^ +mosaik (leave[^#\n]*)/gm)].map(([, line = ""]) =>
  line.trim().split(" "),
);

const folder = mkdtempSync(join(tmpdir(), "mosaik-one-"));
const children = new Children();
const addresses = (await freePorts(3)).map((port) => `127.0.0.1:${port}`);
afterEach(() => children.killAll());
after(() => rmSync(folder, { recursive: true, force: true }));

/** The page's variables for a host, with a loopback port in place of each host. */
function variablesOf(host: number, block = THREE): Record<string, string> {
  const text = block
    .replace(/(?<=LISTEN=).*/, `host-${host}:7000`)
    .replace(/host-(\d):7000/g, (_, number) => addresses[number - 1] ?? "");
  const own = { MOSAIK_DATA_DIR: join(folder, `host-${host}`), MOSAIK_SECRET: "3f9c1b7e5a2d48c6b0e7f1a9d4c2865b" };
  return { ...own, ...Object.fromEntries(text.split("\n").map((line) => line.split("="))) };
}

async function start(host: number, block: string): Promise<{ child: ChildProcess; url: string }> {
  const child = children.add(forkProgram("test/features/operate/one-process-shop.ts", [], variablesOf(host, block)));
  const { port } = await nextMessage<{ port: number }>(child);
  return { child, url: `http://127.0.0.1:${port}` };
}

/** Stops a process, which must not have exited before, because a supervisor would have restarted it. */
async function stop(child: ChildProcess): Promise<void> {
  equal(child.exitCode, null);
  await kill(child, "SIGTERM");
  equal(child.exitCode, 0);
}

async function request<T>(url: string, method: string): Promise<T> {
  const response = await fetch(url, { method });
  const text = await response.text();
  ok(response.ok, text);
  return JSON.parse(text);
}

async function untilVoters(counts: readonly number[], signal: AbortSignal): Promise<void> {
  for (; ; await sleep(300, undefined, { signal })) {
    const { stdout } = await mosaik(["status", "--at", addresses[0] ?? "", "--json"], variablesOf(1, ONE));
    const groups: { voters: number }[] = JSON.parse(stdout).groups ?? [];
    if (groups.map(({ voters }) => voters).join() === counts.join()) return;
  }
}

test("one process grows to three and returns to one, and ships every order once", async ({ signal }) => {
  let first = await start(1, ONE);
  const ids = [await request<number>(first.url, "POST")];
  const backup = await mosaik(["backup", "--all", join(folder, "backups"), "--keep", "7"], variablesOf(1, ONE));
  equal(backup.exitCode, 0, backup.stderr);
  await stop(first.child);
  first = await start(1, THREE);
  ids.push(await request(first.url, "POST"));

  let isWriting = true;
  const write = async (): Promise<void> => {
    for (; isWriting; await sleep(100)) ids.push(await request(first.url, "POST"));
  };
  const growAndReturn = async (): Promise<void> => {
    const others = await Promise.all([3, 2].map(async (host) => ({ host, ...(await start(host, THREE)) })));
    await untilVoters([3, 3], signal);
    for (const { url } of others) ids.push(await request(url, "POST"));
    const plan = await mosaik(PLAN, variablesOf(3));
    equal(plan.exitCode, 2);
    match(plan.stdout, /^orders: can leave.*\nshipping: can leave.*\n\n.*run: mosaik leave --yes shop\n$/);
    equal((await mosaik(["leave", "--yes", "staging"], variablesOf(3))).exitCode, 2);
    for (const { host, child } of others) {
      const left = await mosaik(LEAVE, variablesOf(host));
      deepEqual([left.exitCode, left.stderr], [0, ""]);
      match(left.stdout, /^orders: left.*\nshipping: left/);
      await stop(child);
    }
    await untilVoters([1, 1], signal);
  };
  const stopWriting = (): void => {
    isWriting = false;
  };
  await Promise.all([write(), growAndReturn().finally(stopWriting)]);

  const last = await mosaik(LEAVE, variablesOf(1));
  equal(last.exitCode, 1);
  match(last.stderr, /this node is its last voter/);
  for (const host of [2, 3]) rmSync(join(folder, `host-${host}`), { recursive: true });
  await stop(first.child);
  first = await start(1, ONE);
  ids.push(await request(first.url, "POST"));
  const orders = () => request<{ shipments: number }[]>(first.url, "GET");
  while ((await orders()).some(({ shipments }) => shipments === 0)) await sleep(100, undefined, { signal });
  deepEqual(
    await orders(),
    ids.sort((a, b) => a - b).map((id) => ({ id, shipments: 1 })),
  );
  await stop(first.child);
});

test("`mosaik serve` keeps running after it has left, and the command can be repeated", async ({ signal }) => {
  const envOf = (host: number): Record<string, string> => ({
    ...variablesOf(host),
    MOSAIK_DATA_DIR: join(folder, `server-${host}`),
    MOSAIK_EXPECT: "2",
    MOSAIK_HTTP_TOKEN: "a-token-for-this-test-only",
  });
  const serve = async (host: number): Promise<ChildProcess> => {
    const child = children.add(
      startMosaik(["serve", "shop", "map:flags", "--http", "127.0.0.1:0"], { env: envOf(host) }),
    );
    const [url] = await once(linesOf(child), "line", { signal });
    while (!(await fetch(`${url}readyz`, { method: "HEAD" })).ok) await sleep(100, undefined, { signal });
    return child;
  };
  const [, second] = await Promise.all([serve(1), serve(2)]);
  match((await mosaik(LEAVE, envOf(2))).stdout, /^shop: left/);
  const again = await mosaik(LEAVE, envOf(2));
  equal(again.exitCode, 0);
  match(again.stdout, /^This node is not a member of any group/);
  await stop(second);
});

test("a standby takes over with the orders of a lost host", async ({ signal }) => {
  const on = (name: string, ...more: readonly string[]): string =>
    [ONE, `MOSAIK_DATA_DIR=${join(folder, name)}`, ...more].join("\n");
  const promoted = on("standby", "MOSAIK_BOOTSTRAP=host-1:7000");
  const primary = await start(1, on("primary"));
  const standby = await start(2, `${promoted}\nROLE=standby`);
  equal(await request(primary.url, "POST"), 1);
  equal((await request<unknown[]>(standby.url, "GET")).length, 1);
  await kill(primary.child);
  await stop(standby.child);

  const started = start(2, promoted);
  for (const [, line = ""] of page.matchAll(/^mosaik (recover .*)/gm)) {
    const recover = () => mosaik(line.split(" "), variablesOf(2, promoted));
    let ended = await recover();
    // The node gives no sign that it has loaded its groups, because it cannot become ready yet.
    for (let attempt = 1; ended.exitCode !== 0 && attempt < 5; attempt++) ended = await sleep(2_000).then(recover);
    equal(ended.exitCode, 0, ended.stderr);
  }
  const { url } = await started;
  equal(await request(url, "POST"), 2);
  while ((await request<{ shipments: number }[]>(url, "GET")).some(({ shipments }) => shipments === 0))
    await sleep(100, undefined, { signal });
});
