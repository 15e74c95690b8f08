import { CliFailure, EXIT } from "../../terminal/index.ts";

export interface DestinationEntry {
  readonly name: string;
  readonly bytes: number;
  readonly modifiedMs: number;
}

export type DestinationContent = Uint8Array | { readonly file: string };

/**
 * A flat set of files in a folder or a bucket. Every method fails with a `CliFailure`, or with the reason of the
 * aborted signal.
 */
export interface Destination {
  /** Names the destination in messages, and contains no secret. */
  readonly label: string;
  /**
   * The files directly in it that have safe names, sorted by name. Fails if the folder or the bucket does not exist.
   *
   * A bucket also lists each subfolder as `NAME/`, so that it does not look empty if the backups are one level down.
   */
  list(): Promise<readonly DestinationEntry[]>;
  /** Stores a file atomically and durably. Creates a missing folder, but not a missing bucket. */
  put(name: string, content: DestinationContent): Promise<void>;
  /** Fails with the code `not-stored` if the file is missing. */
  get(name: string): AsyncIterable<Uint8Array>;
  /** Succeeds if the file is already gone. */
  delete(name: string): Promise<void>;
}

const MISTAKES: readonly (readonly [RegExp, string])[] = [
  [
    /^\s*["'“‘]|["'”’]\s*$/,
    "has quotes around it: remove them, because `kubectl` and `docker run` keep those of an environment file",
  ],
  [
    /\$(\(\w+\)|\{\w|[A-Z_]{2})|%[A-Z_]{3,}%/,
    "has a variable that was not expanded: check that it is set, and the syntax that your platform expects",
  ],
  [/^\s|\s$/, "starts or ends with white space, which counts as part of it: remove the space or the line ending"],
  [/\s#\s/, "ends with a comment, which counts as part of it: move the comment to its own line"],
];

/** Describes what an environment file or a manifest has left in a destination, if anything. */
export function findMistake(text: string): string | undefined {
  const mistake = MISTAKES.find(([pattern]) => pattern.test(text))?.[1];
  return mistake && `the backup's location ${mistake}`;
}

/** Names come from listings and stored manifests, so they must neither leave a folder nor control a terminal. */
export function isSafeName(name: string): boolean {
  return /^[^/\\\p{C}]{1,255}$/u.test(name) && name !== "." && name !== "..";
}

/** @throws `CliFailure` */
export function checkStoredName(name: string): string {
  if (isSafeName(name)) return name;
  throw new CliFailure(EXIT.no, "bad-name", `a stored file must have a plain name, got "${printable(name)}"`);
}

/** Makes untrusted text safe for one line of a log. */
export function printable(text: string): string {
  return text.slice(0, 300).replace(/\p{C}/gu, "?");
}

export function notStored(label: string, name: string): CliFailure {
  return new CliFailure(EXIT.no, "not-stored", `${name} is missing from ${label}`);
}

export function sortByName(entries: Iterable<DestinationEntry>): readonly DestinationEntry[] {
  return [...entries].sort((a, b) => (a.name < b.name ? -1 : 1));
}
