import { deepEqual } from "node:assert/strict";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it, type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { encodeIncarnation } from "../../groups/index.ts";
import { fallenGroups } from "./fallen-groups.ts";
import { rotate } from "./rotation.ts";
import type { BackupSource } from "./source.ts";
import { writeFolder } from "./write-folder.ts";

/** Numbers the backups from 0. The group `cache` is in memory. */
function startRotation(t: TestContext, keep: number) {
  const parent = mkdtempSync(join(tmpdir(), "mosaik-rotation-"));
  t.after(() => rmSync(parent, { recursive: true, force: true }));
  const folders: string[] = [];
  const backUp = async (positions: Record<string, number>, except: string[] = []) => {
    const groups = Object.keys(positions).map((name) => ({ name, kind: "state" as const, onDisk: name !== "cache" }));
    const source: BackupSource = {
      list: async () => ({ network: "shop", groups }),
      controlOutbox: async () => ({}),
      async *read(name) {
        yield Buffer.from(name);
        return { position: positions[name] as number };
      },
      readRevision: async () => undefined,
      complete: async () => {},
    };
    // A folder is named after its millisecond.
    await sleep(2);
    const { folder, marked } = await rotate(parent, keep, (path) =>
      writeFolder(source, path, { progress() {}, note() {} }, except),
    );
    folders.push(folder);
    const kept = readdirSync(parent)
      .sort()
      .map((name) => folders.indexOf(join(parent, name)));
    return { kept, marked: marked.map((path) => folders.indexOf(path)) };
  };
  return { folders, backUp };
}

it("keeps and counts the backup before a fall, until the operator deletes it", async (t) => {
  const { folders, backUp } = startRotation(t, 3);
  for (const orders of [8, 9, 1, 2, 20]) await backUp({ orders });
  deepEqual(await backUp({ orders: 21 }), { kept: [1, 4, 5], marked: [1] });
  rmSync(folders[1] as string, { recursive: true });
  deepEqual(await backUp({ orders: 22 }), { kept: [4, 5, 6], marked: [] });
});

it("keeps the latest backup even if marked ones exceed the limit", async (t) => {
  const { backUp } = startRotation(t, 1);
  for (const orders of [9, 5, 1]) await backUp({ orders });
  deepEqual(await backUp({ orders: 2 }), { kept: [0, 1, 3], marked: [1, 0] });
});

it("keeps the last backup of each missing group beyond the limit, until it returns or `--except` names it", async (t) => {
  const { backUp } = startRotation(t, 2);
  await backUp({ orders: 1, chess: 1, go: 1 });
  await backUp({ orders: 2, chess: 1, go: 1 });
  await backUp({ orders: 3, go: 1 });
  for (const orders of [4, 5]) await backUp({ orders });
  deepEqual(await backUp({ orders: 6 }), { kept: [1, 2, 4, 5], marked: [] });
  deepEqual((await backUp({ orders: 7 }, ["chess"])).kept, [2, 5, 6]);
  deepEqual((await backUp({ orders: 8, go: 1 })).kept, [6, 7]);
});

it("marks nothing for a tie, a missing group or an in-memory group", async (t) => {
  const { backUp } = startRotation(t, 1);
  await backUp({ orders: 9, jobs: 9, cache: 9 });
  deepEqual(await backUp({ orders: 9, cache: 1 }), { kept: [0, 1], marked: [] });
});

it("notices a fall across a backup that missed the group", async (t) => {
  const { backUp } = startRotation(t, 2);
  await backUp({ orders: 9, jobs: 0 });
  await backUp({ jobs: 0 });
  deepEqual(await backUp({ orders: 1, jobs: 0 }), { kept: [0, 2], marked: [0] });
});

it("takes a group's storage from the earlier backup, unless 0.7.0 wrote that", () => {
  const falls = (earlier: object, later: object): string[] =>
    fallenGroups(
      { groups: [{ name: "a", position: 9, ...earlier }] },
      { groups: [{ name: "a", position: 1, ...later }] },
    );
  deepEqual(falls({ onDisk: true }, { onDisk: false }), ["a"]);
  deepEqual(falls({ onDisk: false }, { onDisk: true }), []);
  deepEqual(falls({}, { onDisk: false }), []);
  deepEqual(falls({}, {}), ["a"]);
});

it("counts a group that formed again empty as fallen, even if it has passed its old position", () => {
  const incarnationOf = (id: number, hasState = false) =>
    encodeIncarnation(new Uint8Array(16).fill(id), { start: 1e15, hasState, raisesTerms: true });
  const falls = (position: number, incarnation: string | undefined): string[] =>
    fallenGroups(
      { groups: [{ name: "a", position, incarnation: incarnationOf(1) }] },
      { groups: [{ name: "a", position: 9, ...(incarnation && { incarnation }) }] },
    );
  deepEqual(falls(2, incarnationOf(2)), ["a"]);
  deepEqual(falls(2, incarnationOf(1)), []);
  deepEqual(falls(2, incarnationOf(2, true)), []);
  deepEqual(falls(2, undefined), []);
  deepEqual(falls(0, incarnationOf(2)), []);
});
