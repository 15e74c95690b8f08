/**
 * The names of the files in a series. A point is one backup, and a chain is a full backup with its increments.
 *
 * A point's id is `TIME-CHAIN-RANDOM`, so ids sort by time, two commands never write the same file, and a listing
 * suffices to expire a chain. An increment's RANDOM starts with a digest of its history, so a listing also shows
 * where the history may have changed.
 */
import { createHash, randomBytes } from "node:crypto";

export const DAY_MS = 86_400_000;

const ID = /^\d{4}-\d\d-\d\dT\d\d-\d\d-\d\d\.\d{3}Z-[0-9a-f]{8}-[0-9a-f]{8}$/;
const HISTORY_DIGITS = 4;
const ENDING = /\.(json|keep|\d{1,6}\.pages)$/;

export const manifestName = (id: string): string => `${id}.json`;
export const markName = (id: string): string => `${id}.keep`;
export const pagesName = (id: string, groupIndex: number): string => `${id}.${groupIndex}.pages`;

/** @param baseId - undefined for a full backup, which starts a chain */
export function newPointId(timeMs: number, baseId: string | undefined, history = ""): string {
  const random = randomBytes(4).toString("hex");
  const time = new Date(timeMs).toISOString().replaceAll(":", "-");
  if (baseId === undefined) return `${time}-${random}-${random}`;
  const digest = createHash("sha256").update(history).digest("hex");
  return `${time}-${chainOf(baseId)}-${digest.slice(0, HISTORY_DIGITS)}${random.slice(HISTORY_DIGITS)}`;
}

export function isPointId(value: unknown): value is string {
  return typeof value === "string" && ID.test(value) && !Number.isNaN(startMsOf(value));
}

/** Returns the point that a file belongs to, or undefined if it is not part of a series. */
export function pointIdOf(name: string): string | undefined {
  const id = name.replace(ENDING, "");
  return id !== name && isPointId(id) ? id : undefined;
}

export function startTimeOf(id: string): string {
  return id.replace(/T(\d\d)-(\d\d)-(.{7}).*/, "T$1:$2:$3");
}

export function startMsOf(id: string): number {
  return Date.parse(startTimeOf(id));
}

export function chainOf(id: string): string {
  return id.split("-").at(-2) as string;
}

/** A branch is the increments of one history in one chain. */
export function branchOf(id: string): string {
  return `${chainOf(id)}-${id.split("-").at(-1)?.slice(0, HISTORY_DIGITS)}`;
}

/** Selects exactly this point. A time would not, if two commands overlap or a clock was set back. */
export function beforeOption(id: string): string {
  return `\`--before ${id}\``;
}

export function describePoint(id: string): string {
  return `${startTimeOf(id)} (${beforeOption(id)})`;
}

/** True for a bucket, and for a mistyped URL, which must be rejected instead of being taken for a folder. */
export function isUrl(destination: string): boolean {
  return /^(s3:|[a-z][a-z\d+.-]+:\/\/)/i.test(destination);
}
