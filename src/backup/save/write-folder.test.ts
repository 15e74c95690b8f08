import { deepEqual, equal, rejects, throws } from "node:assert/strict";
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, utimesSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { after, it } from "node:test";
import { MANIFEST_FILE, parseManifest } from "./manifest.ts";
import { rotate } from "./rotation.ts";
import type { BackupSource } from "./source.ts";
import { writeFolder } from "./write-folder.ts";

const home = mkdtempSync(join(tmpdir(), "mosaik-folder-"));
after(() => rmSync(home, { recursive: true, force: true }));

/** The transfer of a group named `broken` fails halfway. */
function write(folder: string, names = ["jobs"], network = "shop"): ReturnType<typeof writeFolder> {
  const source: BackupSource = {
    list: async () => ({ network, groups: names.map((name) => ({ name, kind: "state" })) }),
    controlOutbox: async () => ({}),
    async *read(name) {
      yield Buffer.from(name);
      equal(existsSync(join(folder, MANIFEST_FILE)), false);
      if (name === "broken") throw new Error("the node exited");
      return { position: 1 };
    },
    readRevision: async () => undefined,
    complete: async () => {},
  };
  return writeFolder(source, folder, { progress() {}, note() {} });
}

it("stores each group in a separate file, whatever its name, and rejects an edited manifest", async () => {
  const names = ["../up", "a/b", "a_b", "A_B", "-x", "manifest.json", "ü".repeat(100)];
  const { folder } = await write(join(home, "names"), names);
  const text = readFileSync(join(folder, MANIFEST_FILE), "utf8");
  deepEqual(
    parseManifest(text).groups.map(({ file }) => readFileSync(join(folder, file), "utf8")),
    names,
  );
  throws(() => parseManifest(text.replace("___up", "../up")), /groups\[0\]\.file/);
  throws(() => parseManifest(text.replace("a_b-2", "a_b")), /a file twice/);
  throws(() => parseManifest(text.replace('"version": 1', '"version": 2')), /newer version/);
  throws(() => parseManifest(text.replace('"version"', '"except": [1], "version"')), /`except`/);
  throws(() => parseManifest(text.replace('"position"', '"onDisk": 1, "position"')), /onDisk/);
  throws(() => parseManifest(text.slice(0, -9)), /not valid JSON/);
});

it("leaves nothing after a failure, and lets only one backup use a folder", async () => {
  const folder = join(home, "once");
  await rejects(write(folder, ["jobs", "broken"]), /exited/);
  await rejects(write(folder, []), /no group/);
  equal(existsSync(folder), false);
  const results = await Promise.allSettled([write(folder), write(folder)]);
  deepEqual(results.map(({ status }) => status).sort(), ["fulfilled", "rejected"]);
  await rejects(write(folder), /not empty/);
  deepEqual(readdirSync(folder).sort(), ["jobs.backup", MANIFEST_FILE]);
});

it("deletes only its own folders: leftovers before a backup, and old backups after a success", async () => {
  const parent = join(home, "kept");
  const day = (number: number): string => `2020-01-0${number}T00-00-00.000Z`;
  for (const name of [day(2), day(3), "by-hand"]) await write(join(parent, name));
  await write(join(parent, day(1)), ["jobs"], "other");
  const [abandoned, running] = [`${day(5)}.part`, `${day(6)}.part`];
  for (const name of [day(4), abandoned, running, `${day(7)}.deleted`]) mkdirSync(join(parent, name));
  utimesSync(join(parent, abandoned), 0, 0);
  await rejects(
    rotate(parent, 2, (folder) => write(folder, ["broken"])),
    /exited/,
  );
  deepEqual(readdirSync(parent).sort(), [day(1), day(2), day(3), day(4), running, "by-hand"]);
  const { folder } = await rotate(parent, 2, write);
  deepEqual(readdirSync(parent).sort(), [day(1), day(3), day(4), running, basename(folder), "by-hand"]);
});
