import { equal } from "node:assert/strict";
import fs from "node:fs";
import os from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { writeWholeFile } from "../../../src/backup/atomic-file.ts";
import { pretendPlatform, replaceBuiltin } from "../../support/other-systems.ts";

test("Windows: a backup is written although `stat` and `fstat` report different devices", async (t) => {
  const folder = fs.mkdtempSync(join(os.tmpdir(), "mosaik-os-"));
  t.after(() => fs.rmSync(folder, { recursive: true }));
  pretendPlatform(t, "win32");
  const { stat } = fs.promises;
  replaceBuiltin(t, fs.promises, "stat", async (path: string) => Object.assign(await stat(path), { dev: 0 }));
  await writeWholeFile(join(folder, "backup"), (write) => write(Buffer.from("saved")));
  equal(fs.readFileSync(join(folder, "backup"), "utf8"), "saved");
});
