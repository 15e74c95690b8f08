// Power cuts on ext4. One boot is recorded, and the host then opens the disks that cuts at hundreds of moments would have left.
import { deepEqual, ok } from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { renameSync } from "node:fs";
import { join } from "node:path";
import { build } from "esbuild";
import type { Part, Trial } from "./part.ts";
import { cutsAt, momentsOf, shuffled } from "./power/cuts.ts";
import { Inspector, pathsIn } from "./power/inspector.ts";
import { powerImage, type Recording, record, STORES } from "./power/record.ts";

const CUT_COUNT = 300;
const FAULTY_CUTS_MAX = 5;
/** The file that shows what a cut has interrupted. */
const ACTIVITIES = { snapshot: /snapshot-.*part$/, checkpoint: /checkpoint-/, backup: /\.mosaik-.*part$/ };

export const power: Part = {
  async prepare(folder) {
    await build({
      entryPoints: ["serve.ts", "shop.ts"].map((name) => join(import.meta.dirname, "power", name)),
      outdir: join(folder, "kit", "project"),
      outExtension: { ".js": ".mjs" },
      external: ["mosaik"],
      bundle: true,
      platform: "node",
      format: "esm",
    });
    await powerImage();
  },

  async run(trial) {
    const { folder, check } = trial;
    const kit = join(folder, "kit.img");
    execFileSync("mke2fs", ["-q", "-t", "ext4", "-O", "^has_journal", "-d", join(folder, "kit"), kit, "1G"]);
    await check("without syncs, each store and the backup lose what they have acknowledged", async () =>
      expectLosses(trial, await record(join(folder, "unsynced"), kit, { hasSyncs: false, rounds: 1 })),
    );
    await check(`${CUT_COUNT} cuts lose nothing that was acknowledged`, async () =>
      expectNoFault(trial, await record(join(folder, "synced"), kit, { hasSyncs: true, rounds: 8 })),
    );
  },
};

/** Shows that the checks can fail. */
async function expectLosses({ folder, project }: Trial, recording: Recording): Promise<void> {
  const inspector = new Inspector(project, recording);
  const unharmed = new Set<string>([...STORES, "backup"]);
  // A later cut may damage a store, which would hide what it has lost.
  const firsts = [...STORES.map((name) => recording.writes.find(({ store }) => store === name)), recording.backups[0]];
  const moments = new Set(firsts.flatMap((first) => first?.at ?? []));
  for (const cut of cutsAt(recording, [...moments], folder)) {
    const faults = await inspector.faultsOf(cut);
    console.log(`cut at ${cut.at}: ${faults.join("; ")}`);
    for (const name of unharmed) if (faults.some((fault) => fault.startsWith(`${name}: lost`))) unharmed.delete(name);
  }
  deepEqual([...unharmed], []);
}

async function expectNoFault({ folder, project }: Trial, recording: Recording): Promise<void> {
  const { ready, writes, backups } = recording;
  const all = shuffled(momentsOf(recording));
  const early = all.filter((at) => at < ready.at).slice(0, CUT_COUNT / 4);
  const moments = [...early, ...all.filter((at) => at >= ready.at)].slice(0, CUT_COUNT);
  console.log(`recorded ${all.length} flushes, ${writes.length} writes and ${backups.length} backups`);
  ok(moments.length === CUT_COUNT, "the recording is too short");
  const inspector = new Inspector(project, recording);
  const interrupted = new Map(Object.keys(ACTIVITIES).map((name) => [name, 0]));
  const faulty: string[] = [];
  for (const cut of cutsAt(recording, moments, folder)) {
    const paths = pathsIn(cut.files);
    for (const [name, file] of Object.entries(ACTIVITIES))
      if (paths.some((path) => file.test(path))) interrupted.set(name, (interrupted.get(name) ?? 0) + 1);
    const faults = await inspector.faultsOf(cut);
    if (faults.length === 0) continue;
    renameSync(cut.image, join(folder, `cut-${cut.at}.img`));
    if (faulty.push(`cut-${cut.at}.img: ${faults.join("; ")}`) === FAULTY_CUTS_MAX) break;
  }
  deepEqual(faulty, []);
  const counts = { start: early.length, ...Object.fromEntries(interrupted) };
  console.log(`restored ${inspector.restoreCount} states of the backups. The cuts interrupted:`, counts);
  ok(!Object.values(counts).includes(0), "no cut interrupted one of these");
}
