// Opens the files that a cut has left, on the host, and compares them with what had been acknowledged by then.
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { manifestName } from "../../../../src/backup/series/names.ts";
import { run } from "../../../compat/package/run.ts";
import type { Cut } from "./cuts.ts";
import { type Acknowledged, type Recording, STORES } from "./record.ts";
import type { openShop } from "./shop.ts";

export class Inspector {
  readonly #project: string;
  readonly #recording: Recording;
  /** Most cuts leave the backups as the previous one did, and the same files are restored only once. */
  readonly #restored = new Set<string>();

  constructor(project: string, recording: Recording) {
    this.#project = project;
    this.#recording = recording;
  }

  get restoreCount(): number {
    return this.#restored.size;
  }

  async faultsOf(cut: Cut): Promise<readonly string[]> {
    const { ready, writes } = this.#recording;
    const acknowledged = writes.filter(({ at }) => at <= cut.at);
    const nodeId = ready.at <= cut.at ? ready.nodeId : undefined;
    const ofData = await this.#faultsOfData(join(cut.files, "data"), acknowledged, nodeId).catch(asFault);
    const ofBackups = await this.#faultsOfBackups(cut).catch(asFault);
    return [...ofData, ...ofBackups.map((fault) => `backup: ${fault}`)];
  }

  async #faultsOfData(dataDir: string, writes: readonly Acknowledged[], nodeId?: string): Promise<readonly string[]> {
    const compiled: { openShop: typeof openShop } = await import(join(this.#project, "shop.mjs"));
    await using shop = await compiled.openShop(dataDir);
    // A store that was set aside never comes online, because it has no other member to copy from.
    const online = shop.untilOnline().then(() => true);
    for (let isOnline = false; !isOnline; ) {
      isOnline = await Promise.race([online, sleep(100, false)]);
      const damaged = pathsIn(dataDir).filter((path) => /^(aside|lost)\/[^/]+$|previous\.sqlite$/.test(path));
      if (damaged.length > 0) return [`damaged files were set aside: ${damaged.join(", ")}`];
    }
    const faults = nodeId === undefined || nodeId === shop.nodeId ? [] : ["the node has a new id"];
    for (const store of STORES) {
      const ids = await shop.read[store]();
      const found = new Set(ids);
      const lost = writes.filter((write) => write.store === store && !found.has(write.id));
      if (lost.length > 0) faults.push(`${store}: lost ${lost.length} acknowledged writes`);
      if (found.size < ids.length) faults.push(`${store}: applied a write twice`);
    }
    return faults;
  }

  async #faultsOfBackups({ at, files }: Cut): Promise<readonly string[]> {
    const stored = this.#recording.backups.filter((backup) => backup.at <= at);
    const last = stored.at(-1);
    if (last === undefined) return [];
    const [folder, dataDir] = [join(files, "backups"), join(files, "restored")];
    const paths = pathsIn(folder);
    const lost = stored.filter(({ point }) => !paths.includes(manifestName(point)));
    if (lost.length > 0) return [`lost ${lost.length} stored backups`];
    const hash = createHash("sha256").update(last.point);
    for (const path of paths.map((one) => join(folder, one)))
      if (statSync(path).isFile()) hash.update(path).update(readFileSync(path));
    const digest = hash.digest("hex");
    if (this.#restored.has(digest)) return [];
    this.#restored.add(digest);
    mkdirSync(dataDir);
    const restore = ["restore", "--all", folder, "--yes", "shop", "--data-dir", dataDir];
    await run(this.#project, process.execPath, ["node_modules/mosaik/dist/cli.js", ...restore]);
    return this.#faultsOfData(dataDir, this.#recording.writes.slice(0, last.writeCount));
  }
}

export function pathsIn(folder: string): readonly string[] {
  return existsSync(folder) ? readdirSync(folder, { recursive: true, encoding: "utf8" }).sort() : [];
}

const asFault = (error: unknown): readonly string[] => [`${error}`];
