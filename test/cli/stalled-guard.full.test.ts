// Waits out the 30 s that a guard may take to load.
import { deepEqual, equal } from "node:assert/strict";
import { describe, it } from "node:test";
import { atTerminal, isAlive, underLeader, until } from "../tools/terminal.ts";
import { beforeGuardLoads, mosaik } from "./mosaik.ts";

const NOT_READY = "mosaik: cannot run the command: its guard was not ready after 30 s";

describe("mosaik leader", { concurrency: 2 }, () => {
  it("gives up the leadership if the guard of its command never becomes ready", async () => {
    const env = { MOSAIK_NETWORK: "stalled", NODE_OPTIONS: beforeGuardLoads("guard", "await sleep(120_000)") };
    const args = ["leader", "stalled", "--expect", "1", "--listen", "127.0.0.1:0", "--", "echo", "ran"];
    const { exitCode, stdout, stderr } = await mosaik(args, env);
    deepEqual([exitCode, stdout, stderr], [126, "", `${NOT_READY}\n`]);
  });

  it("kills a backup guard that never becomes ready", async (t) => {
    // The output of a backup guard is discarded, so this writes to that of its parent.
    const stall = `(await import("node:fs")).writeFileSync("/proc/" + process.ppid + "/fd/1", "backup " + process.pid + "\\n");
      await sleep(180_000)`;
    const terminal = atTerminal(t, `${underLeader("echo", "ran")}; echo "exit $?"`, beforeGuardLoads("backup", stall));
    const [backup = ""] = await terminal.shows(/backup (\d+)\s/);
    t.after(() => isAlive(backup) && process.kill(Number(backup), "SIGKILL"));
    await terminal.shows(/exit \d+\s/);
    equal(terminal.screen(), `backup ${backup}\r\n${NOT_READY}\r\nexit 126\r\n`);
    await until(
      () => !isAlive(backup),
      () => "the backup guard is still running",
    );
  });
});
