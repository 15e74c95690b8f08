import { DecodeError } from "../../wire/index.ts";

/** What the dynamic loader needs in order to run an executable or load a library. */
export interface ElfLinking {
  /** The path of the loader. Undefined for a library or a static executable. */
  readonly interpreter: string | undefined;
  readonly needed: readonly string[];
  /** The folders of `DT_RUNPATH` or `DT_RPATH`, which may start with `$ORIGIN`. */
  readonly searchPath: readonly string[];
}

const SEGMENT = { load: 1, dynamic: 2, interpreter: 3 } as const;
const TAG = { end: 0, needed: 1, strings: 5, rpath: 15, runpath: 29 } as const;
/** The magic number, then 64 bits and little-endian. */
const ELF_START = Buffer.from("\x7fELF\x02\x01", "latin1");
const X86_64 = 62;
const SEGMENT_BYTES = 56;
const DYNAMIC_ENTRIES_MAX = 1_024;
const TEXT_BYTES_MAX = 16_384;

/**
 * Reads the program headers of an ELF file. Unlike `ldd`, it runs nothing.
 *
 * @returns undefined if the file is not an ELF file for x86-64
 * @throws `DecodeError` if it is one, but is corrupt
 */
export function readElf(bytes: Buffer): ElfLinking | undefined {
  if (bytes.length < 64 || !bytes.subarray(0, 6).equals(ELF_START) || bytes.readUInt16LE(18) !== X86_64)
    return undefined;
  const start = wordAt(bytes, 32);
  const count = bytes.readUInt16LE(56);
  if (start + count * SEGMENT_BYTES > bytes.length) throw new DecodeError("the ELF program headers are truncated");
  const segments = Array.from({ length: count }, (_, index) => {
    const at = start + index * SEGMENT_BYTES;
    const [offset, address, size] = [wordAt(bytes, at + 8), wordAt(bytes, at + 16), wordAt(bytes, at + 32)];
    return { type: bytes.readUInt32LE(at), offset, address, size };
  });
  const loader = segments.find(({ type }) => type === SEGMENT.interpreter);
  const dynamic = segments.find(({ type }) => type === SEGMENT.dynamic);
  const entries = dynamic === undefined ? [] : dynamicEntries(bytes, dynamic.offset);
  const table = entries.find(({ tag }) => tag === TAG.strings)?.value ?? -1;
  const home = segments.find(
    (one) => one.type === SEGMENT.load && table >= one.address && table < one.address + one.size,
  );
  const textsOf = (wanted: number): string[] =>
    entries
      .filter(({ tag }) => tag === wanted)
      .map(({ value }) => {
        if (home === undefined) throw new DecodeError("the ELF string table is missing");
        return textAt(bytes, table - home.address + home.offset + value);
      });
  const [path = ""] = [...textsOf(TAG.runpath), ...textsOf(TAG.rpath)];
  return {
    interpreter: loader && textAt(bytes, loader.offset),
    needed: textsOf(TAG.needed),
    searchPath: path.split(":").filter((folder) => folder !== ""),
  };
}

function dynamicEntries(bytes: Buffer, start: number): readonly { readonly tag: number; readonly value: number }[] {
  const entries = [];
  for (let at = start; wordAt(bytes, at) !== TAG.end; at += 16) {
    if (entries.length === DYNAMIC_ENTRIES_MAX) throw new DecodeError("the ELF dynamic section is too long");
    entries.push({ tag: wordAt(bytes, at), value: wordAt(bytes, at + 8) });
  }
  return entries;
}

function wordAt(bytes: Buffer, at: number): number {
  if (at + 8 > bytes.length) throw new DecodeError("the ELF file is truncated");
  return Number(bytes.readBigUInt64LE(at));
}

function textAt(bytes: Buffer, at: number): string {
  const text = bytes.subarray(at, at + TEXT_BYTES_MAX);
  const end = text.indexOf(0);
  if (end < 0) throw new DecodeError("an ELF string is not terminated");
  return text.toString("utf8", 0, end);
}
