// A command never outlives its lock, whichever process is killed, suspended or cut off.
import { deepEqual, doesNotMatch, equal, match, throws } from "node:assert/strict";
import { once } from "node:events";
import { after, describe, it } from "node:test";
import { defineLocks } from "../../../src/index.ts";
import { endOf } from "../../support/children.ts";
import { HELD_GUARD, MISSING, outputAfterSuspension, STUBBORN, start, startService, stopAll } from "./lease-kit.ts";
import { beforeGuardLoads, mosaik } from "./mosaik.ts";

after(stopAll);
const { network: shop, env } = await startService();
const group = shop.collections.join("shop", { expect: 1 });
await group.when.online();

describe("the guard of mosaik lock", () => {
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
});
