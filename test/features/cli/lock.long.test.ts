// `mosaik lock` with real processes: exit codes, waiting and signals.
import { deepEqual, equal, ok } from "node:assert/strict";
import { once } from "node:events";
import { after, describe, it } from "node:test";
import { defineLocks } from "../../../src/index.ts";
import { endOf } from "../../support/children.ts";
import { start, startService, stopAll, treeOf } from "./lease-kit.ts";
import { mosaik } from "./mosaik.ts";

/** Leaves all work to a child. */
const PARENT = ["sh", "-c", "sleep 1000 & echo on; wait"];

after(stopAll);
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

  it("ends with 126 and one line if starting the command throws", async () => {
    const { exitCode, stderr } = await mosaik(["lock", "shop", "a", "--", `${process.execPath}/job`], env);
    deepEqual([exitCode, stderr], [126, "mosaik: cannot run the command: ENOTDIR\n"]);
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

  it("ends with 3 if no node has the group", async () => {
    equal((await mosaik(["lock", "shap", "a", "--timeout", "100ms", "--", "echo"], env)).exitCode, 3);
  });
});
