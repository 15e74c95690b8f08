// `mosaik leader` with real processes.
import { deepEqual, doesNotMatch, equal, match } from "node:assert/strict";
import type { ChildProcess } from "node:child_process";
import { once } from "node:events";
import { after, describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { endOf } from "../../support/children.ts";
import {
  HELD_GUARD,
  MISSING,
  outputAfterSuspension,
  STUBBORN,
  start,
  startService,
  stopAll,
  treeOf,
} from "./lease-kit.ts";
import { mosaik } from "./mosaik.ts";

after(stopAll);
const { env } = await startService();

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
