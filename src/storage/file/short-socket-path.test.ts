import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { realEnv } from "../../env/index.ts";
import { lockDirectory } from "./directory-lock.ts";
import { socketFolder } from "./short-socket-path.ts";

test("a long path can be locked on macOS, which has no `/proc`", async (t) => {
  const [root, { platform }] = [mkdtempSync(join(tmpdir(), "mosaik-long-")), process];
  Object.defineProperty(process, "platform", { value: "darwin" });
  t.after(() => {
    Object.defineProperty(process, "platform", { value: platform });
    rmSync(root, { recursive: true });
  });
  const directory = join(root, "d".repeat(150));
  mkdirSync(directory);
  writeFileSync(join(directory, "data"), "");

  const { path, close } = socketFolder(directory);
  equal(statSync(dirname(path)).mode & 0o077, 0);
  close();
  deepEqual([existsSync(dirname(path)), readdirSync(directory)], [false, ["data"]]);

  const lock = await lockDirectory(realEnv(), directory);
  ok(existsSync(join(directory, lock.fileName ?? "missing")));
  await rejects(lockDirectory(realEnv(), directory), { code: "data-dir-locked" });
  await lock.release();
  deepEqual(readdirSync(directory).sort(), ["data", "spare"]);
});
