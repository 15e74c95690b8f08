// Waits out the 30 s that a guard may take to load.
import { deepEqual } from "node:assert/strict";
import { it } from "node:test";
import { beforeGuardLoads, mosaik } from "./mosaik.ts";

it("gives up the leadership if the guard of its command never becomes ready", async () => {
  const env = { MOSAIK_NETWORK: "stalled", NODE_OPTIONS: beforeGuardLoads("guard", "await sleep(120_000)") };
  const args = ["leader", "stalled", "--expect", "1", "--listen", "127.0.0.1:0", "--", "echo", "ran"];
  const { exitCode, stdout, stderr } = await mosaik(args, env);
  deepEqual(
    [exitCode, stdout, stderr],
    [126, "", "mosaik: cannot run the command: its guard was not ready after 30 s\n"],
  );
});
