/**
 * The format that stores some or all pages of a group's backup.
 *
 * A file is a sequence of blocks, each a length and that many bytes of raw deflate. A block inflates to at most 256
 * pages, each after its index. Only the last page of a backup may be short. Numbers have 32 bits, big-endian.
 */
import { createHash } from "node:crypto";
import { constants, deflateRawSync, inflateRawSync } from "node:zlib";
import { orDamaged, SeriesDamage } from "./point.ts";

/** SQLite's default. A database with a different page size is still compared in these units. */
export const PAGE_BYTES = 4_096;
const NUMBER_BYTES = 4;
const RECORD_BYTES = NUMBER_BYTES + PAGE_BYTES;
const BLOCK_BYTES = 256 * RECORD_BYTES;
const DIGEST_BYTES = 32;
const DIGESTS_PER_SLAB = 1_024;

/** The digest of each page of a file, which takes 8 MiB per GiB. */
export class PageDigests {
  readonly #slabs = new Map<number, Buffer>();

  set(index: number, page: Uint8Array): void {
    const slab = Math.floor(index / DIGESTS_PER_SLAB);
    if (!this.#slabs.has(slab)) this.#slabs.set(slab, Buffer.alloc(DIGESTS_PER_SLAB * DIGEST_BYTES));
    this.#get(index)?.write(createHash("sha256").update(page).digest("hex"), "hex");
  }

  matches(other: PageDigests | undefined, index: number): boolean {
    const digest = other === undefined ? undefined : other.#get(index);
    return digest !== undefined && this.#get(index)?.equals(digest) === true;
  }

  #get(index: number): Buffer | undefined {
    const at = (index % DIGESTS_PER_SLAB) * DIGEST_BYTES;
    return this.#slabs.get(Math.floor(index / DIGESTS_PER_SLAB))?.subarray(at, at + DIGEST_BYTES);
  }
}

/** Cuts a backup into pages, and yields blocks of those that `isWanted` accepts. */
export class PageEncoder {
  readonly #isWanted: (index: number, page: Uint8Array) => boolean;
  readonly #block = Buffer.alloc(BLOCK_BYTES);
  /** The bytes of the block that hold accepted pages. The next page is collected after them. */
  #used = 0;
  #pageBytes = 0;
  #index = 0;

  constructor(isWanted: (index: number, page: Uint8Array) => boolean) {
    this.#isWanted = isWanted;
  }

  *push(piece: Uint8Array): Generator<Buffer, void, void> {
    for (let at = 0; at < piece.length; ) {
      const part = piece.subarray(at, at + PAGE_BYTES - this.#pageBytes);
      this.#block.set(part, this.#used + NUMBER_BYTES + this.#pageBytes);
      this.#pageBytes += part.length;
      at += part.length;
      if (this.#pageBytes === PAGE_BYTES) this.#endPage();
      if (this.#used === BLOCK_BYTES) yield this.#endBlock();
    }
  }

  *end(): Generator<Buffer, void, void> {
    if (this.#pageBytes > 0) this.#endPage();
    if (this.#used > 0) yield this.#endBlock();
  }

  #endPage(): void {
    const start = this.#block.writeUInt32BE(this.#index, this.#used);
    const end = start + this.#pageBytes;
    if (this.#isWanted(this.#index++, this.#block.subarray(start, end))) this.#used = end;
    this.#pageBytes = 0;
  }

  #endBlock(): Buffer {
    // The node delays its checkpoints meanwhile, so speed matters more than size.
    const packed = deflateRawSync(this.#block.subarray(0, this.#used), { level: constants.Z_BEST_SPEED });
    const length = Buffer.alloc(NUMBER_BYTES);
    length.writeUInt32BE(packed.length);
    this.#used = 0;
    return Buffer.concat([length, packed]);
  }
}

export type PageReceiver = (index: number, page: Buffer) => void;

/** Decodes a file from pieces of any size. Its methods throw `SeriesDamage`, and the errors of `onPage`. */
export class PageDecoder {
  readonly #name: string;
  readonly #onPage: PageReceiver;
  #waiting: Uint8Array[] = [];
  #waitingBytes = 0;
  /** Undefined while the next field is a length. */
  #blockBytes: number | undefined;

  constructor(name: string, onPage: PageReceiver) {
    this.#name = name;
    this.#onPage = onPage;
  }

  push(piece: Uint8Array): void {
    this.#waiting.push(piece);
    this.#waitingBytes += piece.length;
    if (this.#waitingBytes < (this.#blockBytes ?? NUMBER_BYTES)) return;
    let rest = Buffer.concat(this.#waiting);
    while (rest.length >= (this.#blockBytes ?? NUMBER_BYTES)) {
      const field = rest.subarray(0, this.#blockBytes ?? NUMBER_BYTES);
      rest = rest.subarray(field.length);
      if (this.#blockBytes === undefined) {
        this.#blockBytes = field.readUInt32BE();
        if (this.#blockBytes > 2 * BLOCK_BYTES) throw new SeriesDamage(this.#name);
      } else {
        decodeBlock(this.#name, field, this.#onPage);
        this.#blockBytes = undefined;
      }
    }
    this.#waiting = [rest];
    this.#waitingBytes = rest.length;
  }

  end(): void {
    if (this.#waitingBytes > 0 || this.#blockBytes !== undefined) throw new SeriesDamage(this.#name);
  }
}

function decodeBlock(name: string, packed: Buffer, onPage: PageReceiver): void {
  const block = orDamaged(name, () => inflateRawSync(packed, { maxOutputLength: BLOCK_BYTES }));
  for (let at = 0; at < block.length; at += RECORD_BYTES) {
    const page = block.subarray(at + NUMBER_BYTES, at + RECORD_BYTES);
    if (page.length === 0) throw new SeriesDamage(name);
    onPage(block.readUInt32BE(at), page);
  }
}
