/** The manifest of a point in a series. It is written last, so a point without one does not exist. */

import { createHash } from "node:crypto";
import { isCount } from "../../env/index.ts";
import { CliFailure, EXIT } from "../../terminal/index.ts";
import { type Manifest, parseManifest } from "../save/manifest.ts";
import { chainOf, isPointId, manifestName } from "./names.ts";

export interface StoredPages {
  readonly bytes: number;
  readonly sha256: string;
  /** False if the other pages are those of the base. */
  readonly isWhole: boolean;
}

export interface PointContent {
  readonly id: string;
  /** When the destination had all pages, in ISO 8601. */
  readonly completedAt: string;
  /** The host or the node that was backed up. */
  readonly host?: string | undefined;
  /** Null for a full backup. */
  readonly base: { readonly id: string; readonly sha256: string } | null;
  /** The manifest of the plain backup that this point restores to. */
  readonly backup: Manifest;
  /** For each group of `backup`, its file of pages, or null if the group is as in the base. */
  readonly pages: readonly (StoredPages | null)[];
  /** The groups of the previous point that this one lacks, although `--except` did not name them. */
  readonly missing: readonly string[];
  /** For each group that only earlier points have, the last of them. It is marked if the group comes back empty. */
  readonly lastSeen: readonly { readonly group: string; readonly id: string }[];
}

export interface SeriesPoint extends PointContent {
  /** The digest of the content, by which an increment names its base. */
  readonly sha256: string;
}

/** A file of a series is missing or damaged. Unlike with an unreachable destination, trying again does not help. */
export class SeriesDamage extends CliFailure {
  readonly file: string;

  constructor(file: string, state: "missing" | "damaged" = "damaged") {
    super(EXIT.no, "not-readable", `${file} is ${state}`);
    this.file = file;
  }
}

export function encodePoint(point: PointContent): Buffer {
  return Buffer.from(`${JSON.stringify({ version: 1, sha256: digestOf(point), point })}\n`);
}

/** @throws `SeriesDamage`; `CliFailure` for a newer version */
export function decodePoint(id: string, bytes: Buffer): SeriesPoint {
  const name = manifestName(id);
  const { version, sha256, point } = orDamaged(name, () => Object(JSON.parse(bytes.toString())));
  if (isCount(version) && version > 1)
    throw new CliFailure(EXIT.no, "bad-manifest", `${name} is from a newer version of mosaik: upgrade this one`);
  return orDamaged(name, () => {
    const decoded: SeriesPoint = { ...point, backup: parseManifest(JSON.stringify(point.backup)), sha256 };
    return version === 1 && sha256 === digestOf(point) && point.id === id && isValid(decoded) ? decoded : undefined;
  });
}

/**
 * Runs a decoder, which rejects the file by throwing or by returning undefined.
 *
 * @throws `SeriesDamage`
 */
export function orDamaged<T>(file: string, decode: () => T | undefined): T {
  try {
    const value = decode();
    if (value !== undefined) return value;
  } catch {
    // Reported below.
  }
  throw new SeriesDamage(file);
}

/** Throws if a list or an object has the wrong type. A base must be older, so a chain has no cycle. */
function isValid({ id, completedAt, host, base, backup, pages, missing, lastSeen }: PointContent): boolean {
  return (
    new Date(completedAt).toISOString() === completedAt &&
    (host === undefined || typeof host === "string") &&
    (base === null || (isPointId(base.id) && base.id < id && chainOf(base.id) === chainOf(id))) &&
    pages.length === backup.groups.length &&
    pages.every((one) => one === null || (isCount(one.bytes) && typeof one.isWhole === "boolean")) &&
    missing.every((group) => typeof group === "string") &&
    lastSeen.every((one) => typeof one.group === "string" && isPointId(one.id))
  );
}

function digestOf(point: unknown): string {
  return createHash("sha256").update(JSON.stringify(point)).digest("hex");
}
