interface Linking {
  readonly interpreter?: string;
  readonly needed?: readonly string[];
  readonly runPath?: string;
}

/** An ELF file for x86-64 that has only headers and strings. It is loaded at 0x400000, so its addresses differ from its offsets. */
export function tinyElf({ interpreter, needed = [], runPath = "" }: Linking = {}): Buffer {
  const [base, dynamicAt, stringsAt] = [0x40_0000, 0x100, 0x200];
  let strings = "\0";
  const intern = (text: string): number => {
    const at = Buffer.byteLength(strings);
    strings += `${text}\0`;
    return at;
  };
  const dynamic = [5, base + stringsAt, 29, intern(runPath), ...needed.flatMap((name) => [1, intern(name)])];
  const loader = interpreter === undefined ? [] : [[3, stringsAt + intern(interpreter)]];
  const file = Buffer.concat([Buffer.alloc(stringsAt), Buffer.from(strings)]);
  const writeWords = (at: number, words: readonly number[]): void => {
    for (const [index, word] of words.entries()) file.writeBigUInt64LE(BigInt(word), at + 8 * index);
  };
  const segments = [[1, 0], [2, dynamicAt], ...loader];
  file.write("\x7fELF\x02\x01", "latin1");
  file[18] = 62;
  file[32] = 64;
  file[56] = segments.length;
  for (const [index, [type = 0, offset = 0]] of segments.entries())
    writeWords(64 + 56 * index, [type, offset, base + offset, 0, file.length - offset]);
  writeWords(dynamicAt, dynamic);
  return file;
}
