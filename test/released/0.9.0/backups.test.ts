import { deepEqual, equal, match } from "node:assert/strict";
import { test } from "node:test";
import { parseManifest } from "../../../src/backup/save/manifest.ts";
import { run } from "../../features/operate/series-kit.ts";
import { withFolder, withNode } from "../0.7.0/folders.ts";
import { recording, withoutAdditions } from "../recordings.ts";
import { openHouse, sendMails } from "./house.ts";
import type { RecordedBackups } from "./record.ts";

const { series, plain, sent } = recording<RecordedBackups>("0.9.0", "backups");

/** Restores the auction house, and returns the command's output and the mails that the house sends. */
function restore(...args: string[]) {
  return withFolder({}, async (dataDir) => {
    const { exitCode, text } = await run(["restore", "--all", ...args, "--yes", "shop", "--data-dir", dataDir]);
    const mails = exitCode === 0 ? await withNode(dataDir, (network) => sendMails(openHouse(network))) : undefined;
    return { exitCode, text, mails };
  });
}

test("a series in which 0.9.0 stored two histories names both hosts, and restores the one that is chosen", () =>
  withFolder(series, async (folder) => {
    const { exitCode, text } = await restore(folder);
    equal(exitCode, 1, text);
    match(text, /production, last at .*; staging, last at/);
    deepEqual((await restore(folder, "--before", /`--before (.*?)`/.exec(text)?.[1] ?? "")).mails, sent);
  }));

test("a backup of 0.9.0 is restored with its jobs and messages, and its manifest keeps its history", () =>
  withFolder(plain, async (folder) => {
    deepEqual((await restore(folder)).mails, sent);
    const manifest = Buffer.from(plain["manifest.json"] as Uint8Array).toString();
    deepEqual(withoutAdditions(parseManifest(manifest), JSON.parse(manifest)), JSON.parse(manifest));
  }));
