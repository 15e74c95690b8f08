import { closeSync, fdatasyncSync, mkdtempSync, openSync, readFileSync, rmSync, writeSync } from "node:fs";
import { join } from "node:path";
import { MosaikError, realEnv } from "../../env/index.ts";
import type { Survey } from "../../inspection/index.ts";
import { ticketSources, ticketValidators } from "../../settings/index.ts";
import type { lockDirectory } from "../../storage/file/index.ts";
import type { Settings } from "../settings.ts";
import { endText } from "./status-text.ts";
import { ownTickets, verdictOn } from "./ticket-checks.ts";

/** The result of one `mosaik doctor` check. */
export interface Check {
  readonly name: string;
  readonly isGood: boolean;
  /** The finding. If it is not good, advice follows it. */
  readonly text: string;
}

const OPEN_FILES_MIN = 4_096;
const ROOM_BYTES_MIN = 2 ** 30;
const SYNC = { count: 100, bytes: 4_096, slowMs: 100, endAfterMs: 5_000 } as const;
/** Nodes reject each other's updates once the skew reaches `LIMITS.clockDriftMsMax`. */
const CLOCK_MS_MAX = 10_000;

/** Checks this shell's resource limits. A service may run with different ones. */
export function machineChecks(): readonly Check[] {
  const files = openFilesMax();
  if (files === undefined) return [];
  const isGood = files >= OPEN_FILES_MIN;
  const advice = "connections will fail with many peers: set `LimitNOFILE=65536` for the service, or `ulimit -n 65536`";
  return [{ name: "Open files", isGood, text: isGood ? `${files} allowed` : `only ${files} allowed, so ${advice}` }];
}

/** Only Linux exposes the limit without a shell. */
function openFilesMax(): number | undefined {
  try {
    const [, soft] = /^Max open files\s+(\d+|unlimited)/m.exec(readFileSync("/proc/self/limits", "utf8")) ?? [];
    return soft === "unlimited" ? Number.POSITIVE_INFINITY : soft === undefined ? undefined : Number(soft);
  } catch {
    return undefined;
  }
}

/** Checks a data directory's sync latency and free space by writing and deleting a small file. */
export async function diskChecks(dataDir: string): Promise<readonly Check[]> {
  const { freeBytes } = await import("../../storage/file/index.ts");
  try {
    const times = syncTimes(dataDir);
    const [middle, slow] = [0.5, 0.99].map((part) => times[Math.floor((times.length - 1) * part)] ?? 0) as [
      number,
      number,
    ];
    const stats = `${middle.toFixed(1)} ms median, p99 ${slow.toFixed(1)} ms`;
    const isFast = slow < SYNC.slowMs;
    const room = (await freeBytes(dataDir)) ?? 0;
    const free = `${(room / 2 ** 30).toFixed(1)} GiB free`;
    const hasRoom = room >= ROOM_BYTES_MIN;
    return [
      {
        name: "Disk sync",
        isGood: isFast,
        text: isFast ? stats : `${stats}. Every write waits for a sync: use a local SSD`,
      },
      {
        name: "Disk space",
        isGood: hasRoom,
        text: hasRoom ? free : `only ${free}. Writes block while the disk is full`,
      },
    ];
  } catch (error) {
    return [{ name: "Disk", isGood: false, text: `not writable: ${(error as Error).message}` }];
  }
}

/** The duration of each write and sync in milliseconds, in ascending order. */
function syncTimes(dataDir: string): readonly number[] {
  const folder = mkdtempSync(join(dataDir, ".mosaik-doctor-"));
  try {
    const file = openSync(join(folder, "sync"), "w");
    try {
      const block = Buffer.alloc(SYNC.bytes, 1);
      const times: number[] = [];
      const endMs = performance.now() + SYNC.endAfterMs;
      for (let number = 0; number < SYNC.count && performance.now() < endMs; number++) {
        const beganMs = performance.now();
        writeSync(file, block);
        fdatasyncSync(file);
        times.push(performance.now() - beganMs);
      }
      return times.sort((a, b) => a - b);
    } finally {
      closeSync(file);
    }
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/**
 * Locks a new folder in the data directory, as a node would lock the directory itself. Reports only a file system that
 * cannot hold a lock.
 */
export async function lockChecks(dataDir: string, given?: typeof lockDirectory): Promise<readonly Check[]> {
  const lock = given ?? (await import("../../storage/file/index.ts")).lockDirectory;
  let folder: string | undefined;
  try {
    folder = mkdtempSync(join(dataDir, ".mosaik-doctor-"));
    await (await lock(realEnv(), folder)).release();
    return [];
  } catch (error) {
    // `diskChecks` reports a directory that is missing, read-only or full.
    return MosaikError.is(error, "storage-failed") ? [{ name: "Disk lock", isGood: false, text: error.message }] : [];
  } finally {
    if (folder !== undefined) rmSync(folder, { recursive: true, force: true });
  }
}

/**
 * Gets the configured tickets, and validates them if validators are configured too.
 *
 * @throws `CliFailure` for invalid variables
 */
export async function ticketChecks(settings: Settings): Promise<{ checks: readonly Check[]; hasTickets: boolean }> {
  const [sources, validators] = [await ticketSources(settings), await ticketValidators(settings)];
  const checks: Check[] = [];
  let hasTickets = false;
  if (sources.length === 0) return { checks, hasTickets };
  try {
    const held = await ownTickets(settings);
    hasTickets = true;
    for (const { kind, endMs } of held.contents) {
      const isGood = endMs === null || endMs > Date.now();
      checks.push({ name: "Ticket", isGood, text: `a ${kind}, expiry: ${endText(endMs, Date.now()) || "never"}` });
    }
    if (validators.length > 0) {
      const { by } = await verdictOn(held, validators, settings.timeoutMs);
      checks.push({ name: "Own rule", isGood: true, text: `accepts ${by.join(" and ")}` });
    }
  } catch (error) {
    checks.push({ name: hasTickets ? "Own rule" : "Ticket", isGood: false, text: (error as Error).message });
  }
  return { checks, hasTickets };
}

/** Returns a check for each queried node and each configured address. */
export function nodeChecks({ reports, unasked }: Survey, adviceIfRefused: string): readonly Check[] {
  const answered = reports.map(({ name, id, addresses, relay, atMs, receivedMs }): Check => {
    const offMs = Math.abs(receivedMs - atMs);
    const isGood = offMs < CLOCK_MS_MAX;
    const clock = `its clock differs from ours by ${Math.round(offMs / 1_000)} s. Synchronize both with NTP`;
    return {
      name: addresses[0] ?? id,
      isGood,
      text: `${name || id.slice(0, 8)} answers${relay === undefined ? "" : " through a relay"}${isGood ? "" : `, but ${clock}`}`,
    };
  });
  const silent = unasked.map(({ id, name, address, failure, message }): Check => {
    // A node known to its peers advertised this address itself.
    const isAdvertised = id !== undefined && failure === "silent";
    const who = id === undefined ? "" : `${name || id.slice(0, 8)} `;
    const advice = isAdvertised
      ? ". If it is running, other nodes may not be able to reach it either: set its `advertise` option, or start a relay"
      : "";
    if (failure === "not-admitted")
      return { name: address, isGood: false, text: `${who}${message}. ${adviceIfRefused}` };
    return { name: address, isGood: failure === "cannot-be-asked", text: `${who}${message}${advice}` };
  });
  const unrenewed = reports.flatMap(({ name, id, problems }) =>
    problems
      .filter(({ code }) => code === "ticket")
      .map(({ message }): Check => ({ name: name || id.slice(0, 8), isGood: false, text: message })),
  );
  return [...answered, ...silent, ...unrenewed];
}

/** Names the groups that any member keeps in memory. That is no failure, because a deployed node must choose it. */
export function storageChecks({ reports }: Survey): readonly Check[] {
  const inMemory = reports.flatMap(({ groups }) => groups.filter(({ isInMemory }) => isInMemory));
  const names = [...new Set(inMemory.map(({ name }) => `\`${name}\``))].sort();
  return names.length === 0 ? [] : [{ name: "Storage", isGood: true, text: `in memory: ${names.join(", ")}` }];
}
