import { posix } from "node:path";
import { badOption, LIMITS } from "../../env/index.ts";

export interface GuestEntry {
  readonly kind: keyof typeof MODES;
  /** The content of a file, or the target of a link. */
  readonly bytes: Buffer;
  /** The local file, with all links resolved, if it came from `app` or `files`. */
  readonly source?: string;
}

const MODES = { folder: 0o040755, file: 0o100644, executable: 0o100755, link: 0o120777 } as const;
const FOLDER: GuestEntry = { kind: "folder", bytes: Buffer.alloc(0) };
const MiB = 2 ** 20;
const PAGE_BYTES = 4_096;
/** The kernel silently skips longer paths. */
const PATH_BYTES_MAX = 4_095;
/** For the firmware, the kernel and the start of Node.js. */
const RESERVED_MiB = 256;
/**
 * While the guest boots, its memory can hold the firmware's copy of the archive, the kernel's copy, and the unpacked
 * files.
 */
const COPIES = 3;

/** The guest's root file system. */
export class GuestTree {
  readonly #entries = new Map<string, GuestEntry>();
  readonly #memoryMiB: number;
  #unpackedBytes = 0;

  constructor(memoryMiB: number) {
    this.#memoryMiB = memoryMiB;
  }

  get entries(): ReadonlyMap<string, GuestEntry> {
    return this.#entries;
  }

  /** Adds an entry at an absolute path, and the folders above it. */
  add(option: string, path: string, entry: GuestEntry): void {
    if (path === "/") return;
    const existing = this.#entries.get(path);
    if (existing?.kind === "folder" && entry.kind === "folder") return;
    if (existing !== undefined) throw badOption("files", `collides with the image's own ${path}: use another path`);
    if (Buffer.byteLength(path) > PATH_BYTES_MAX)
      throw badOption(option, `includes a path of more than ${PATH_BYTES_MAX} bytes: ${path.slice(0, 200)}...`);
    this.addFolder(option, posix.dirname(path));
    this.#entries.set(path, entry);
    this.#unpackedBytes += Math.max(1, Math.ceil(entry.bytes.length / PAGE_BYTES)) * PAGE_BYTES;
    if (this.#unpackedBytes > LIMITS.tdxImageBytesMax) {
      const limit = `${LIMITS.tdxImageBytesMax / MiB} MiB`;
      throw badOption(option, `makes the image larger than ${limit}: bundle the service, or omit its devDependencies`);
    }
  }

  addFolder(option: string, path: string): void {
    this.add(option, path, FOLDER);
  }

  /**
   * Returns a cpio archive in the "newc" format, with zero times and owners. Entries are sorted by the bytes of their
   * paths, except that `/init` comes last: a guest that runs out of memory while it unpacks must not start with some of
   * its files missing.
   */
  toArchive(): Buffer {
    const neededMiB = RESERVED_MiB + COPIES * Math.ceil(this.#unpackedBytes / MiB);
    if (neededMiB > this.#memoryMiB)
      throw badOption("memoryMiB", `must be at least ${neededMiB} to unpack this image, got ${this.#memoryMiB}`);
    const sorted = [...this.#entries]
      .map(([path, entry]) => ({ name: Buffer.from(path.slice(1)), isLast: Number(path === "/init"), ...entry }))
      .sort((a, b) => a.isLast - b.isLast || Buffer.compare(a.name, b.name));
    return Buffer.concat([
      ...sorted.flatMap(({ name, kind, bytes }, index) => cpioRecord(index + 1, MODES[kind], name, bytes)),
      ...cpioRecord(0, 0, Buffer.from("TRAILER!!!"), FOLDER.bytes),
    ]);
  }
}

function cpioRecord(inode: number, mode: number, name: Buffer, bytes: Buffer): readonly Buffer[] {
  // Inode, mode, owner, group, link count, time, size, four device numbers, the name's size, checksum.
  const fields = [inode, mode, 0, 0, 1, 0, bytes.length, 0, 0, 0, 0, name.length + 1, 0];
  const header = Buffer.from(`070701${fields.map((field) => field.toString(16).padStart(8, "0")).join("")}`);
  const padding = (length: number): number => -length & 3;
  const afterName = Buffer.alloc(1 + padding(header.length + name.length + 1));
  return [header, name, afterName, bytes, Buffer.alloc(padding(bytes.length))];
}
