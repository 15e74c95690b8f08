// `mosaik lock` and `mosaik leader` with real processes. The standard output of a command ends when it and all its children are gone, since each of them
// has it open.
import { deepEqual, doesNotMatch, equal, match, ok, throws } from "node:assert/strict";
import type { ChildProcess } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync } from "node:fs";
import { after, describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { defineLocks, Network } from "../../src/index.ts";
import { Children, endOf } from "../children.ts";
import { beforeGuardLoads, mosaik, startMosaik } from "./mosaik.ts";

const SECRET = "a secret of this test only";
const children = new Children();
const networks: Network[] = [];
after(async () => {
  await children.killAll();
  await Promise.all(networks.map((network) => network.close()));
});

/** A node in a separate network, with a collections group `shop`. */
async function startService(): Promise<{ readonly network: Network; readonly env: Record<string, string> }> {
  const name = `leases-${networks.length}`;
  const network = await Network.create(name, { secret: SECRET, listen: "127.0.0.1:0", logger: false });
  networks.push(network);
  const [address = ""] = network.status().addresses;
  return { network, env: { MOSAIK_NETWORK: name, MOSAIK_BOOTSTRAP: address, MOSAIK_SECRET: SECRET } };
}

function start(args: readonly string[], env: Record<string, string>): ChildProcess {
  const child = children.add(startMosaik(args, { env }));
  child.stdout?.setEncoding("utf8");
  return child;
}

/** A process and its descendants, down to this depth. */
function treeOf(pid: number, depth: number): readonly number[] {
  const below = depth === 0 ? [] : (readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").match(/\d+/g) ?? []);
  return [pid, ...below.flatMap((one) => treeOf(Number(one), depth - 1))];
}

/** Every attempt to start this reports `ENOENT`, whereas a real command could be killed before it prints anything. */
const MISSING = "no-such-command";
/** A guard prints its process id, and loads only after SIGCONT. */
const HELD_GUARD = beforeGuardLoads(
  "guard",
  `const held = new AbortController(); process.once("SIGCONT", () => held.abort()); console.log(process.pid);
  await sleep(120_000, undefined, held).catch(() => {})`,
);

/** Suspends `holder` before its command starts, and resumes it and its guard after `takeOver`. Returns their standard error. */
async function outputAfterSuspension(
  holder: ChildProcess,
  guard: number,
  takeOver: () => Promise<unknown>,
): Promise<string> {
  let output = "";
  holder.stderr?.on("data", (text) => (output += text));
  // Longer than the default `--grace`, after which the holder may allow the command to start.
  await sleep(500);
  holder.kill("SIGSTOP");
  await takeOver();
  process.kill(guard, "SIGCONT");
  // The guard has loaded once it has a child, which is its signal witness. If it has exited, it remains as a zombie.
  while (readFileSync(`/proc/${guard}/stat`, "utf8").split(" ")[2] !== "Z" && treeOf(guard, 1).length < 2)
    await sleep(20);
  await sleep(500);
  holder.kill("SIGCONT");
  while (existsSync(`/proc/${guard}`)) await sleep(20);
  return output;
}

/** Prints its process id, and goes on whatever signal it gets. */
const STUBBORN = ["sh", "-c", "trap '' TERM INT QUIT; echo $$; while :; do sleep 0.1; done"];
/** Leaves all work to a child. */
const PARENT = ["sh", "-c", "sleep 1000 & echo on; wait"];

const { network: shop, env } = await startService();
const group = shop.collections.join("shop", { expect: 1 });
await group.when.online();

describe("mosaik lock", () => {
  it("gives the exit code of its command, and a token that grows", async () => {
    const one = await mosaik(["lock", "shop", "a", "--", "sh", "-c", "echo $MOSAIK_TOKEN; exit 7"], env);
    const other = await mosaik(["lock", "shop", "a", "--json", "--", "sh", "-c", "echo said; exit 7"], env);
    deepEqual([one.exitCode, other.exitCode], [7, 7]);
    const { version, exitCode, token } = JSON.parse(other.stdout);
    deepEqual([version, exitCode, other.stderr], [1, 7, "said\n"]);
    ok(token > Number(one.stdout));
  });

  it("ends with 127 if there is no such command", async () => {
    const { exitCode, stderr } = await mosaik(["lock", "shop", "a", "--", "no-such-command"], env);
    deepEqual([exitCode, stderr], [127, "mosaik: cannot run the command: ENOENT\n"]);
  });

  it("shares its locks with the service, and ends with 75 if one is not free in time", async () => {
    const lease = await group.collection(defineLocks("orders")).acquire("o-1");
    for (const wait of ["0s", "10ms"]) {
      const { exitCode, stderr } = await mosaik(["lock", "shop/orders", "o-1", "--wait", wait, "--", "echo"], env);
      deepEqual([exitCode, stderr], [75, "mosaik: the lock is held by another process\n"]);
    }
    const waiting = mosaik(["lock", "shop/orders", "o-1", "--wait", "60s", "--", "echo", "mine"], env);
    await lease.release();
    equal((await waiting).stdout, "mine\n");
  });

  it("gives up after `--wait` even if garbage is collected in the meantime", async () => {
    const lease = await group.collection(defineLocks("orders")).acquire("o-2");
    const NODE_OPTIONS = "--expose-gc --import=data:text/javascript,setInterval(gc,400).unref()";
    const child = start(["lock", "shop/orders", "o-2", "--wait", "1s", "--", "echo"], { ...env, NODE_OPTIONS });
    equal((await endOf(child)).exitCode, 75);
    await lease.release();
  });

  it("passes signals on to the command and its children", async () => {
    const child = start(["lock", "shop", "b", "--", ...PARENT], env);
    await once(child.stdout!, "data");
    const [exit] = await Promise.all([once(child, "exit"), once(child.stdout!, "end"), child.kill("SIGTERM")]);
    deepEqual(exit, [143, null]);
  });

  it("exits with 130 and releases the lock after SIGINT ended its command", async () => {
    const child = start(["lock", "shop", "b", "--", "sh", "-c", "echo on; exec sleep 100"], env);
    await once(child.stdout!, "data");
    child.kill("SIGINT");
    deepEqual(await once(child, "exit"), [130, null]);
    await (await group.collection(defineLocks("locks")).tryAcquire("b"))!.release();
  });

  it("forwards signals only to the command's process group, and ends the other children afterwards", async () => {
    const worker = 'trap "echo hup" HUP; trap "echo term; exit" TERM; echo on; for i in $(seq 100); do sleep 0.1; done';
    const supervisor = `trap 'sleep 0.3; echo stop; exit 7' TERM; trap 'echo reload' HUP; set -m; sh -c "$0" & set +m; wait; wait`;
    const command = ["bash", "-c", supervisor, worker];
    const child = start(["lock", "shop", "b", "--", ...command], env);
    await once(child.stdout!, "data");
    child.kill("SIGHUP");
    deepEqual(await once(child.stdout!, "data"), ["reload\n"]);
    const ended = endOf(child);
    child.kill("SIGTERM");
    const { exitCode, stdout } = await ended;
    deepEqual([exitCode, stdout], [7, "stop\nterm\n"]);
  });

  for (const [sender, depth] of [
    ["systemd, which signals every process", 9],
    ["`killall node`, which also signals the guard", 1],
  ] as const) {
    it(`lets a command and its child each get one SIGTERM from ${sender}`, async () => {
      const counter = `process.on("SIGTERM", () => { console.log("term"); setTimeout(process.exit, 700); });
        console.log("on"); setInterval(() => {}, 1000)`;
      const child = start(
        ["lock", "shop", "b", "--", "sh", "-c", '"$0" -e "$1" & wait', process.execPath, counter],
        env,
      );
      await once(child.stdout!, "data");
      const ended = endOf(child);
      for (const pid of treeOf(child.pid!, depth)) process.kill(pid, "SIGTERM");
      const { exitCode, stdout } = await ended;
      deepEqual([exitCode, stdout], [143, "term\n"]);
    });
  }

  it("ends children that the command left behind, before it frees the lock", async () => {
    const leaving = "sh -c 'trap \"\" TERM; sleep 1000' & exit 0";
    const { exitCode } = await mosaik(["lock", "shop", "b", "--", "sh", "-c", leaving], env);
    equal(exitCode, 0);
  });

  for (const victim of ["mosaik", "its guard"]) {
    it(`takes the command with it when ${victim} is killed`, async () => {
      // The guard tells of the command right after its start, so the command runs for a moment before it says a word.
      const command = ["sh", "-c", "trap '' TERM; sleep 0.5; echo $PPID; while :; do sleep 0.1; done"];
      const child = start(["lock", "shop", victim, "--", ...command], env);
      const [text] = await once(child.stdout!, "data");
      const ended = once(child.stdout!, "end");
      process.kill(victim === "mosaik" ? child.pid! : Number(text), "SIGKILL");
      await ended;
    });
  }

  it("ends the command before others get the lock, if it is stopped itself", async () => {
    const holder = start(["lock", "shop", "d", "--lease", "5s", "--", ...STUBBORN], env);
    const command = Number(await once(holder.stdout!, "data"));
    const next = start(["lock", "shop", "d", "--wait", "60s", "--", "echo", "on"], env);
    process.kill(command, 0);
    holder.kill("SIGSTOP");
    await once(next.stdout!, "data");
    throws(() => process.kill(command, 0), { code: "ESRCH" });
  });

  it("does not start the command if the lock moved on while its guard was loading", async () => {
    const args = ["lock", "shop", "late", "--lease", "5s", "--", MISSING];
    const holder = start(args, { ...env, NODE_OPTIONS: HELD_GUARD });
    const guard = Number(await once(holder.stdout!, "data"));
    const takeOver = () => group.collection(defineLocks("locks")).acquire("late");
    doesNotMatch(await outputAfterSuspension(holder, guard, takeOver), /ENOENT/);
  });

  it("does not start the command if the lock moved on while its guard was suspended", async () => {
    const suspendWhenReady = `const send = process.send; process.send = (...all) => {
      process.send = send; process.send(...all); console.log(process.pid); process.kill(process.pid, "SIGSTOP"); }`;
    const args = ["lock", "shop", "stale", "--lease", "5s", "--", MISSING];
    const holder = start(args, { ...env, NODE_OPTIONS: beforeGuardLoads("guard", suspendWhenReady) });
    const guard = Number(await once(holder.stdout!, "data"));
    const takeOver = () => group.collection(defineLocks("locks")).acquire("stale");
    doesNotMatch(await outputAfterSuspension(holder, guard, takeOver), /ENOENT/);
  });

  for (const [kind, shorten] of [
    ["an old", "order.since = { monotonicMs: Infinity, wallMs: Date.now() - order.allowedMs + 1_000 }"],
    ["a new", "order.allowedMs = 200"],
  ]) {
    it(`does not start the command on ${kind} allowance that is about to expire`, async () => {
      // The first order arrives with little time left, and the next ones only after it has expired.
      const delayOrders = `const emit = process.emit; let resumeMs;
        process.emit = (name, order, ...rest) => {
          if (name === "message" && order.since) {
            if (Date.now() < resumeMs) return true;
            if (!resumeMs) ${shorten};
            resumeMs ??= Date.now() + 1_300;
          }
          return emit.call(process, name, order, ...rest);
        }`;
      const NODE_OPTIONS = beforeGuardLoads("guard", delayOrders);
      equal((await mosaik(["lock", "shop", "nearly", "--", "sleep", "2"], { ...env, NODE_OPTIONS })).exitCode, 0);
    });
  }

  it("leaves no guard and no message behind if it is killed while its guard is loading", async () => {
    const NODE_OPTIONS = `${beforeGuardLoads("guard", "setInterval(() => {}, 1_000)")} ${HELD_GUARD}`;
    const holder = start(["lock", "shop", "early", "--", "echo", "ran"], { ...env, NODE_OPTIONS });
    const guard = Number(await once(holder.stdout!, "data"));
    const ended = endOf(holder);
    holder.kill("SIGKILL");
    await once(holder, "exit");
    process.kill(guard, "SIGCONT");
    const { stdout, stderr } = await ended;
    deepEqual([stdout, stderr], ["", ""]);
  });

  it("ends a command that ignores SIGTERM when it is cut off from the group", async () => {
    const service = await startService();
    await service.network.collections.join("shop", { expect: 1 }).when.online();
    const child = start(["lock", "shop", "a", "--lease", "5s", "--", ...STUBBORN], service.env);
    await once(child.stdout!, "data");
    const ended = endOf(child);
    await service.network.close();
    const { exitCode, stderr } = await ended;
    equal(exitCode, 137);
    match(stderr, /the lock was lost/);
  });

  it("ends with 3 if no node has the group", async () => {
    equal((await mosaik(["lock", "shap", "a", "--timeout", "100ms", "--", "echo"], env)).exitCode, 3);
  });
});

describe("mosaik leader", () => {
  const USER_SIGNALS = ["SIGUSR1", "SIGUSR2"] as const;
  const lead = (command: readonly string[]): ChildProcess =>
    start(["leader", "reports", "--expect", "3", "--", ...command], env);

  it("runs the command on another node once the leader is killed, and never on two", async () => {
    const events: string[] = [];
    const nodes = [0, 1, 2].map((id) => {
      const node = lead(STUBBORN);
      node.stdout?.on("data", () => events.push(`${id} runs`)).on("end", () => events.push(`${id} has ended`));
      return node;
    });
    const next = (): Promise<unknown> => Promise.race(nodes.map((node) => once(node.stdout!, "data")));
    await next();
    const [first] = events;
    const leader = nodes[Number(first?.[0])]!;
    for (const node of nodes) if (node !== leader) for (const name of USER_SIGNALS) node.kill(name);
    const successor = next();
    leader.kill("SIGKILL");
    await Promise.race([successor, ...nodes.filter((node) => node !== leader).map((node) => once(node, "exit"))]);
    deepEqual(events.slice(0, 2), [first, first?.replace("runs", "has ended")]);
    equal(events.length, 3);

    // Of three voters one is left then, which must not lead.
    const second = nodes[Number(events[2]?.[0])]!;
    const third = nodes.find((node) => node !== leader && node !== second)!;
    // It was asked to stop, so it does not wait to be elected again.
    const ended = endOf(second);
    second.kill("SIGQUIT");
    third.kill("SIGKILL");
    const { exitCode, stderr } = await ended;
    equal(exitCode, 137);
    match(stderr, /lost leadership/);
    doesNotMatch(stderr, /Debugger|inspector/);
  });

  it("does not start the command if another node took over while its guard was loading", async () => {
    const args = ["leader", "late", "--expect", "3", "--", MISSING];
    const nodes = [0, 1, 2].map(() => start(args, { ...env, NODE_OPTIONS: HELD_GUARD }));
    const guards = nodes.map(async (node) => ({ node, guard: Number(await once(node.stdout!, "data")) }));
    const { node, guard } = await Promise.race(guards);
    const takeOver = () => Promise.race(guards.filter((_, at) => nodes[at] !== node));
    const output = await outputAfterSuspension(node, guard, takeOver);
    for (const one of nodes) one.kill("SIGKILL");
    process.kill((await takeOver()).guard, "SIGKILL");
    doesNotMatch(output, /ENOENT/);
  });

  it("waits out a long `--grace`, and ignores signals meant for the command until then", async () => {
    const child = start(["leader", "patient", "--expect", "1", "--grace", "30d", "--", "echo", "ran"], env);
    const ended = endOf(child);
    // The guard is ready once it has a child, which is its signal witness.
    while (child.exitCode === null && treeOf(child.pid!, 2).length < 3) await sleep(20);
    for (const name of USER_SIGNALS) child.kill(name);
    await sleep(100);
    child.kill("SIGTERM");
    const { exitCode, stdout, stderr } = await ended;
    deepEqual([exitCode, stdout, stderr], [143, "", ""]);
  });

  it("ends with its command, and gives its exit code", async () => {
    const args = ["leader", "alone", "--expect", "1", "--", "sh", "-c", "echo $MOSAIK_TERM; exit 7"];
    const { exitCode, stdout } = await mosaik(args, env);
    equal(exitCode, 7);
    match(stdout, /^\d+\n$/);
  });

  it("wants to know how many found the group", async () => {
    const { exitCode, stderr } = await mosaik(["leader", "alone", "--", "echo"], env);
    equal(exitCode, 2);
    match(stderr, /--expect 3/);
  });
});
