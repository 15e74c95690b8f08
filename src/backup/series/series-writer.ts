/** Adds points to a series. Each builds on this writer's previous one, so a second writer cannot damage it. */
import { join } from "node:path";
import type { BackupGroup } from "../../operate/index.ts";
import type { Output } from "../../terminal/index.ts";
import { wrongUsage } from "../../terminal/index.ts";
import type { Destination } from "../destination/destination.ts";
import { isExcepted } from "../save/excepted-groups.ts";
import { fallenGroups } from "../save/fallen-groups.ts";
import { ignoreClosed } from "../save/group-failure.ts";
import { hasGroup, MANIFEST_FILE, type Manifest } from "../save/manifest.ts";
import { warnOfClosedGroups } from "../save/report.ts";
import type { BackupSource } from "../save/source.ts";
import { listGroups } from "../save/write-folder.ts";
import { type CapturedGroup, captureGroups, type GroupBaseline } from "./capture.ts";
import { expireChains } from "./expiry.ts";
import { describeRivals, findConflict, historyOf, isOtherHistory, isSameHistory, readOutline } from "./histories.ts";
import {
  beforeOption,
  DAY_MS,
  describePoint,
  manifestName,
  markName,
  newPointId,
  pagesName,
  startMsOf,
  startTimeOf,
} from "./names.ts";
import { decodePoint, encodePoint, type PointContent, SeriesDamage, type SeriesPoint } from "./point.ts";
import { isWorthResuming, readBaselines } from "./resume.ts";
import { filesOf, SeriesReader } from "./series-reader.ts";
import { withWorkFolder } from "./work-folder.ts";

/**
 * S3 lists this many names per request. A longer listing is used for several rounds, so that each costs about one
 * request.
 */
const NAMES_PER_ROUND = 1_000;
const LAST_SEEN_MAX = 1_000;

export interface SeriesOptions {
  readonly destination: Destination;
  readonly except: readonly string[];
  readonly keepDays: number;
  /** Undefined for a single point, which is stored even if nothing has changed. */
  readonly intervalMs: number | undefined;
  readonly output: Pick<Output, "note">;
  readonly nowMs: () => number;
}

export interface SeriesRound {
  /** Undefined if nothing has changed. */
  readonly point: SeriesPoint | undefined;
  readonly groups: readonly CapturedGroup[];
  /** A different service writes to the same series. */
  readonly hasConflict: boolean;
}

export class SeriesWriter {
  readonly #options: SeriesOptions;
  /** This writer's last point, or else the one that it found to continue when it started. */
  #previous: SeriesPoint | undefined;
  /** That point and its bases. Empty if the next point must be a full backup. */
  #chain: readonly SeriesPoint[] = [];
  #baselines: readonly GroupBaseline[] = [];
  #series: SeriesReader | undefined;
  #roundsSinceListing = 0;
  /** See `readOutline`. */
  #outline: readonly SeriesPoint[] = [];
  /** This writer's points that the listing lacks. */
  #unlistedIds: string[] = [];
  /** The points that this writer has marked since the listing. */
  #newlyMarkedIds: string[] = [];
  #hasConflict = false;
  /** The marks that were reported since the last full backup. */
  readonly #reportedMarks = new Set<string>();

  constructor(options: SeriesOptions) {
    this.#options = options;
  }

  /**
   * Resolves once the destination has the node's current state.
   *
   * @throws `CliFailure`; errors of `source` and the destination
   */
  async addPoint(source: BackupSource): Promise<SeriesRound> {
    const { except, intervalMs, nowMs, output } = this.#options;
    const readRevision = async (group: string): Promise<string | undefined> =>
      intervalMs === undefined ? undefined : source.readRevision(group, intervalMs).catch(ignoreClosed);
    const first = await listGroups(source, except);
    // This also reports the interval, which the alert needs most if the destination is down.
    for (const { name } of first.groups) await readRevision(name);
    const series = await this.#list();
    const latest = await this.#findLatest(series, first.network);
    this.#outline = await readOutline(series, this.#outline, this.#unlistedIds);
    await this.#checkChain(series, this.#preferOwnHistory(latest, first.groups));
    const startMs = nowMs();
    // The node may have joined more groups while the chain was read.
    const { network, groups: listed } = await listGroups(source, except);
    const newestId = [series.ids.at(-1) ?? [], this.#previous?.id ?? []].flat().sort().at(-1);
    const round = await withWorkFolder(async (folder) => {
      const baselines = this.#baselines;
      const { saved: captured, closed } = await captureGroups({
        source,
        groups: listed,
        baselines,
        readRevision,
        folder,
      });
      warnOfClosedGroups(output, closed);
      const groups = captured.map(({ entry }) => entry);
      const isSame = captured.length === baselines.length && captured.every(({ pages }) => pages === null);
      if (isSame && intervalMs !== undefined && this.#isPreviousEnough(newestId, groups, startMs))
        return { point: undefined, groups: captured };
      const backup: Manifest = {
        version: 1,
        network,
        createdAt: new Date(startMs).toISOString(),
        groups,
        ...(except.length > 0 && { except }),
      };
      await this.#markIfFallen(series, latest, captured);
      // The new point must sort last, even if the clock was set back.
      const idMs = Math.max(startMs, newestId ? startMsOf(newestId) + 1 : 0);
      const id = newPointId(idMs, this.#chain[0]?.id, historyOf(groups));
      await this.#uploadPages(id, captured, folder.path);
      return { point: await this.#commit({ id, host: source.host, backup }, captured), groups: captured };
    });
    if (round.point?.base === null) this.#reportStillMissing(series, round.point);
    this.#baselines = round.groups;
    this.#series = series;
    this.#updateConflict(round.point?.base === null);
    return { ...round, hasConflict: this.#hasConflict };
  }

  /** Deletes what has expired. Call it after `addPoint` has succeeded. */
  async expire(): Promise<void> {
    const { except, nowMs, keepDays } = this.#options;
    const [series, latest] = [this.#series, this.#previous];
    if (series === undefined || latest === undefined || this.#roundsSinceListing > 0) return;
    // A service may join a group only on demand, so a missing group may still have data.
    const neededIds = latest.lastSeen.filter(({ group }) => !isExcepted(except, group)).map(({ id }) => id);
    neededIds.push(...findConflict(this.#outline).neededIds, ...this.#newlyMarkedIds);
    // A default restore then takes the point before it, which a second command may have stored.
    if (latest.missing.length > 0) neededIds.push(...series.ids.filter((id) => id < latest.id).slice(-1));
    for (const id of await expireChains(series, latest.id, neededIds, nowMs(), keepDays))
      this.#reportMark(id, "it may have the only copy of a group that has restarted empty, or is no longer joined");
  }

  async #list(): Promise<SeriesReader> {
    const known = this.#series;
    // Only a round that succeeds passes its listing on.
    this.#series = undefined;
    if (known !== undefined && ++this.#roundsSinceListing * NAMES_PER_ROUND < known.files.size) return known;
    this.#roundsSinceListing = 0;
    this.#unlistedIds = [];
    this.#newlyMarkedIds = [];
    return SeriesReader.open(this.#options.destination);
  }

  /**
   * Returns the latest readable point.
   *
   * @throws `CliFailure` if the destination holds something other than this network's series
   */
  async #findLatest(series: SeriesReader, network: string): Promise<SeriesPoint | undefined> {
    const { label } = series.destination;
    const fix = "choose a different folder or prefix";
    if (series.files.has(MANIFEST_FILE)) throw wrongUsage(`${label} holds a plain backup: ${fix}`);
    for (const id of [...series.ids].reverse()) {
      const point = await series.findPoint(id);
      if (point === undefined) continue;
      if (point.backup.network === network) return point;
      throw wrongUsage(`${label} holds the backups of network \`${point.backup.network}\`, not \`${network}\`: ${fix}`);
    }
    return undefined;
  }

  /** A different service's point would make a poor base, and its groups would count as missing. */
  #preferOwnHistory(latest: SeriesPoint | undefined, groups: readonly BackupGroup[]): SeriesPoint | undefined {
    if (latest === undefined || !isOtherHistory(latest, groups)) return latest;
    return this.#outline.findLast((point) => isSameHistory(point, groups)) ?? latest;
  }

  /** False if even an idle service needs a new point, because a restore would not take its previous one. */
  #isPreviousEnough(newestId: string | undefined, groups: readonly BackupGroup[], nowMs: number): boolean {
    const previous = this.#previous;
    if (previous === undefined || previous.id !== newestId || previous.missing.length > 0) return false;
    const { rivals, endsAtMs } = findConflict(this.#outline);
    return isSameHistory(previous, groups) && (rivals.length === 0 || nowMs < endsAtMs);
  }

  /** Logs the start and the end of a conflict, and repeats the warning with each full backup. */
  #updateConflict(isFull: boolean): void {
    const { output, destination } = this.#options;
    const { rivals } = findConflict(this.#outline);
    const hadConflict = this.#hasConflict;
    this.#hasConflict = rivals.length > 0;
    if (this.#hasConflict && (isFull || !hadConflict)) {
      const fix = "Stop the wrong service's backups, or give it its own destination";
      const effect = "Until only one has written for a day, a restore needs `--before`";
      output.note(`mosaik: ${describeRivals(destination.label, rivals)}. ${fix}. ${effect}`);
    } else if (hadConflict && !this.#hasConflict)
      output.note(`mosaik: only this service writes to ${destination.label} now, so a restore takes its latest backup`);
  }

  /** Continues the stored chain after a start, and drops a chain that is a day old or damaged. */
  async #checkChain(series: SeriesReader, latest: SeriesPoint | undefined): Promise<void> {
    const { nowMs, output } = this.#options;
    let isUsable = false;
    try {
      const isResuming = this.#previous === undefined && latest !== undefined;
      if (isResuming)
        this.#chain = isWorthResuming(series, latest.id, nowMs()) ? await series.readChain(latest.id) : [];
      const full = this.#chain.at(-1);
      if (full !== undefined && Math.abs(nowMs() - Date.parse(full.backup.createdAt)) < DAY_MS) {
        if (this.#roundsSinceListing === 0) checkListed(series, this.#chain);
        if (isResuming) this.#baselines = await readBaselines(series, this.#chain);
        isUsable = true;
      }
    } catch (error) {
      if (!(error instanceof SeriesDamage)) throw error;
      output.note(`mosaik: ${error.message} in ${series.destination.label}, so the next backup is a full one`);
    }
    this.#previous ??= latest;
    if (isUsable) return;
    this.#chain = [];
    this.#baselines = [];
    this.#reportedMarks.clear();
  }

  /** Runs before the new point exists, so that a crash cannot lose the mark. */
  async #markIfFallen(
    series: SeriesReader,
    latest: SeriesPoint | undefined,
    captured: readonly CapturedGroup[],
  ): Promise<void> {
    const previous = this.#previous;
    if (previous === undefined) return;
    const groups = captured.map(({ entry }) => entry);
    const justRead = captured.filter(({ isReused }) => !isReused).map(({ entry }) => entry);
    const isRival = findConflict(this.#outline).rivals.some((point) => isSameHistory(point, groups));
    const earlier = [previous, latest !== undefined && latest.id > previous.id ? latest : undefined];
    for (const { group, id } of previous.lastSeen)
      if (hasGroup({ groups }, group)) earlier.push(await series.findPoint(id));
    for (const point of earlier) {
      if (point === undefined) continue;
      const isOther = isOtherHistory(point, groups);
      const [fallen] = fallenGroups(point.backup, { groups: isOther ? groups : justRead });
      // One of two rivals is behind in every round.
      if (fallen === undefined || (isOther && isRival)) continue;
      const text = "A group's position fell after this backup. Delete this file to let the backup expire.\n";
      await this.#mark(point.id, text);
      // A history that returns has not restarted empty, and restoring its rival would lose writes. The conflict has its
      // own warning.
      const hasReturned = isOther && this.#outline.some((known) => isSameHistory(known, groups));
      if (hasReturned) this.#reportedMarks.add(point.id);
      else
        this.#reportMark(
          point.id,
          `the position of \`${fallen}\` fell after it, so the service may have restarted empty`,
        );
    }
  }

  /**
   * Marks the points of the groups for which the manifest has no more space, because expiry would no longer know of
   * them.
   */
  async #markUnlisted(unlisted: PointContent["lastSeen"]): Promise<void> {
    const { except } = this.#options;
    const text = "This is the last backup of a group that is no longer joined. Delete this file to let it expire.\n";
    for (const id of new Set(unlisted.filter(({ group }) => !isExcepted(except, group)).map((one) => one.id)))
      await this.#mark(id, text);
  }

  async #mark(id: string, text: string): Promise<void> {
    this.#newlyMarkedIds.push(id);
    await this.#options.destination.put(markName(id), Buffer.from(text));
  }

  #reportMark(id: string, reason: string): void {
    if (this.#reportedMarks.has(id)) return;
    this.#reportedMarks.add(id);
    const { output, destination } = this.#options;
    const fix = `restore it with ${beforeOption(id)}, or delete ${markName(id)} in ${destination.label} to let it expire`;
    output.note(`mosaik: keeping the backup from ${startTimeOf(id)}, because ${reason}: ${fix}`);
  }

  #reportStillMissing({ ids }: SeriesReader, { lastSeen, missing }: SeriesPoint): void {
    const { except, output } = this.#options;
    for (const { group, id } of lastSeen) {
      if (missing.includes(group) || isExcepted(except, group) || !ids.includes(id)) continue;
      const text = `this backup still lacks \`${group}\`, so the one from ${describePoint(id)} is kept`;
      const fix = "join the group when the service starts, or name it in `--except` to let that backup expire";
      output.note(`mosaik: ${text}: ${fix}`);
    }
  }

  async #uploadPages(id: string, groups: readonly CapturedGroup[], folder: string): Promise<void> {
    const { destination } = this.#options;
    const uploaded: string[] = [];
    try {
      for (const [index, { entry, pages }] of groups.entries()) {
        if (pages === null) continue;
        await destination.put(pagesName(id, index), { file: join(folder, entry.file) });
        uploaded.push(pagesName(id, index));
      }
    } catch (error) {
      // Otherwise each retry would fill the destination further.
      await Promise.allSettled(uploaded.map((name) => destination.delete(name)));
      throw error;
    }
  }

  async #commit(
    { id, host, backup }: Pick<PointContent, "id" | "host" | "backup">,
    groups: readonly CapturedGroup[],
  ): Promise<SeriesPoint> {
    const { destination, nowMs, output } = this.#options;
    const [base] = this.#chain;
    const { missing, lastSeen } = findAbsentGroups(this.#previous, backup);
    await this.#markUnlisted(lastSeen.slice(0, -LAST_SEEN_MAX));
    const bytes = encodePoint({
      id,
      completedAt: new Date(nowMs()).toISOString(),
      host,
      base: base === undefined ? null : { id: base.id, sha256: base.sha256 },
      backup,
      pages: groups.map(({ pages }) => pages),
      missing,
      lastSeen: lastSeen.slice(-LAST_SEEN_MAX),
    });
    const point = decodePoint(id, bytes);
    await destination.put(manifestName(id), bytes);
    this.#previous = point;
    this.#chain = [point, ...this.#chain];
    this.#baselines = groups;
    this.#outline = [...this.#outline, point];
    this.#unlistedIds.push(id);
    for (const group of point.missing)
      output.note(
        `mosaik: this backup lacks \`${group}\`, which the previous one has: the node has closed it, or is still starting`,
      );
    return point;
  }
}

function findAbsentGroups(
  previous: SeriesPoint | undefined,
  backup: Manifest,
): Pick<PointContent, "missing" | "lastSeen"> {
  if (previous === undefined) return { missing: [], lastSeen: [] };
  const gone = previous.backup.groups.map(({ name }) => name).filter((name) => !hasGroup(backup, name));
  const stillGone = previous.lastSeen.filter(({ group }) => !hasGroup(backup, group));
  return {
    missing: gone.filter((name) => !isExcepted(backup.except, name)),
    lastSeen: [...stillGone, ...gone.map((group) => ({ group, id: previous.id }))],
  };
}

/** @throws `SeriesDamage` unless the listing has all files that the chain's latest point needs */
function checkListed({ files }: SeriesReader, chain: readonly SeriesPoint[]): void {
  for (const { id } of chain) if (!files.has(manifestName(id))) throw new SeriesDamage(manifestName(id), "missing");
  for (const group of chain[0]?.backup.groups ?? [])
    for (const { name, bytes } of filesOf(chain, group.name))
      if (files.get(name) !== bytes) throw new SeriesDamage(name, files.has(name) ? "damaged" : "missing");
}
