/** The manifest of `mosaik backup --all`. It is written last, so a folder without it is not a backup. */
import { isCount } from "../../env/index.ts";
import type { BackupGroup } from "../../operate/index.ts";
import { CliFailure, EXIT } from "../../terminal/index.ts";

export const MANIFEST_FILE = "manifest.json";
export const MANIFEST_BYTES_MAX: number = 4 * 1_024 * 1_024;

const EXTENSIONS = { state: "backup", database: "sqlite" } as const;
/** Keeps a file's name within the 100 bytes of a plain tar header. */
const STEM_CHARACTERS_MAX = 64;
const FILE_NAME = /^\w[\w-]{0,79}\.(backup|sqlite)$/;

export interface ManifestGroup {
  readonly name: string;
  readonly kind: "state" | "database";
  /** The name of a file next to the manifest, never a path. */
  readonly file: string;
  readonly bytes: number;
  /** In lowercase hex. */
  readonly sha256: string;
  readonly position: number;
  /** False for an in-memory group. Missing in a backup of 0.7.0. */
  readonly onDisk?: boolean;
  /** Identifies the history of a group on disk. Missing in a backup of 0.8.0 or earlier. */
  readonly incarnation?: string;
}

export interface Manifest {
  readonly version: 1;
  /** The network's name. */
  readonly network: string;
  /** When the backup started, in ISO 8601. */
  readonly createdAt: string;
  readonly groups: readonly ManifestGroup[];
  /** The names and patterns of `--except`, if any. */
  readonly except?: readonly string[];
}

type StoreField = "onDisk" | "incarnation";

export function hasGroup({ groups }: Pick<Manifest, "groups">, group: string): boolean {
  return groups.some(({ name }) => name === group);
}

/** Lists groups in a message. */
export function quoted(groups: readonly string[]): string {
  return groups.map((group) => `\`${group}\``).join(", ");
}

/** Returns a safe file name for a group. It differs from all in `taken`, even on a file system that ignores case. */
export function fileNameOf({ name, kind }: Pick<ManifestGroup, "name" | "kind">, taken: readonly string[]): string {
  const stem = name.replace(/^-|[^\w-]/g, "_").slice(0, STEM_CHARACTERS_MAX);
  for (let count = 1; ; count++) {
    const file = `${stem}${count === 1 ? "" : `-${count}`}.${EXTENSIONS[kind]}`;
    if (!taken.some((other) => other.toLowerCase() === file.toLowerCase())) return file;
  }
}

export function encodeManifest(manifest: Manifest): string {
  return `${JSON.stringify(manifest, undefined, 2)}\n`;
}

/**
 * Validates a manifest, and drops the fields that it does not know.
 *
 * @throws `CliFailure` with the code `bad-manifest`
 */
export function parseManifest(text: string): Manifest {
  const { version, network, createdAt, groups, except }: Record<string, unknown> = Object(parseJson(text));
  if (isCount(version) && version > 1) throw badManifest("is from a newer version of mosaik: upgrade this one");
  if (version !== 1) throw badField("version");
  if (typeof network !== "string" || network === "") throw badField("network");
  if (typeof createdAt !== "string" || Number.isNaN(Date.parse(createdAt))) throw badField("createdAt");
  if (!Array.isArray(groups) || groups.length === 0) throw badField("groups");
  const parsed = groups.map(parseGroup);
  if (new Set(parsed.map(({ name }) => name)).size < parsed.length) throw badManifest("lists a group twice");
  if (new Set(parsed.map(({ file }) => file.toLowerCase())).size < parsed.length)
    throw badManifest("lists a file twice");
  if (except !== undefined && !isNames(except)) throw badField("except");
  return { version, network, createdAt, groups: parsed, ...(except !== undefined && { except }) };
}

function parseJson(text: string): unknown {
  if (Buffer.byteLength(text) > MANIFEST_BYTES_MAX) throw badManifest(`is larger than ${MANIFEST_BYTES_MAX} bytes`);
  try {
    return JSON.parse(text);
  } catch {
    throw badManifest("is not valid JSON");
  }
}

function parseGroup(group: unknown, at: number): ManifestGroup {
  const { name, kind, file, bytes, sha256, position, onDisk, incarnation }: Record<string, unknown> = Object(group);
  const bad = (field: string): CliFailure => badField(`groups[${at}].${field}`);
  if (typeof name !== "string" || name === "") throw bad("name");
  if (kind !== "state" && kind !== "database") throw bad("kind");
  if (typeof file !== "string" || !FILE_NAME.test(file)) throw bad("file");
  if (!isCount(bytes)) throw bad("bytes");
  if (typeof sha256 !== "string" || !/^[0-9a-f]{64}$/.test(sha256)) throw bad("sha256");
  if (!isCount(position)) throw bad("position");
  if (onDisk !== undefined && typeof onDisk !== "boolean") throw bad("onDisk");
  if (incarnation !== undefined && typeof incarnation !== "string") throw bad("incarnation");
  return { name, kind, file, bytes, sha256, position, ...storeFieldsOf({ onDisk, incarnation }) };
}

/** Returns the optional fields of a group's entry, without those that are unknown. */
export function storeFieldsOf({ onDisk, incarnation }: Pick<BackupGroup, StoreField>): Pick<ManifestGroup, StoreField> {
  return { ...(onDisk !== undefined && { onDisk }), ...(incarnation !== undefined && { incarnation }) };
}

function isNames(value: unknown): value is string[] {
  return Array.isArray(value) && value.every((name) => typeof name === "string" && name !== "");
}

function badField(field: string): CliFailure {
  return badManifest(`has no valid \`${field}\`: use a backup from \`mosaik backup --all\``);
}

function badManifest(reason: string): CliFailure {
  return new CliFailure(EXIT.no, "bad-manifest", `${MANIFEST_FILE} ${reason}`);
}
