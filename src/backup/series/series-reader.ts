/** Reads the points of a series as of one listing, and checks each file against its digest. */
import { createHash } from "node:crypto";
import { failureOf } from "../../terminal/index.ts";
import type { Destination } from "../destination/destination.ts";
import { MANIFEST_BYTES_MAX, type ManifestGroup } from "../save/manifest.ts";
import { chainOf, manifestName, markName, pagesName, pointIdOf } from "./names.ts";
import { PAGE_BYTES, PageDecoder, type PageReceiver } from "./pages.ts";
import { decodePoint, SeriesDamage, type SeriesPoint, type StoredPages } from "./point.ts";

/** A day has thousands of small files, so one request at a time would spend minutes on round trips. */
const REQUESTS_MAX = 8;
const PREFETCH_BYTES_MAX = 2 * 1_024 * 1_024;

type PagesFile = StoredPages & { readonly name: string };

export class SeriesReader {
  readonly destination: Destination;
  /** The size of each file, including those that are not part of the series. */
  readonly files: ReadonlyMap<string, number>;
  /** The complete points, oldest first. */
  readonly ids: readonly string[];
  readonly markedIds: readonly string[];
  readonly #points = new Map<string, Promise<SeriesPoint>>();
  readonly #verified = new Set<string>();

  static async open(destination: Destination): Promise<SeriesReader> {
    return new SeriesReader(destination, new Map((await destination.list()).map(({ name, bytes }) => [name, bytes])));
  }

  private constructor(destination: Destination, files: ReadonlyMap<string, number>) {
    this.destination = destination;
    this.files = files;
    const ids = new Set([...files.keys()].flatMap((name) => pointIdOf(name) ?? []));
    this.ids = [...ids].filter((id) => files.has(manifestName(id))).sort();
    this.markedIds = this.ids.filter((id) => files.has(markName(id)));
  }

  /** @throws `SeriesDamage`; errors of the destination */
  readPoint(id: string): Promise<SeriesPoint> {
    const point =
      this.#points.get(id) ??
      collect(this.#get(manifestName(id), MANIFEST_BYTES_MAX)).then((bytes) => decodePoint(id, bytes));
    this.#points.set(id, point);
    return point;
  }

  /** Like `readPoint`, but returns undefined if the manifest is missing or damaged. */
  async findPoint(id: string): Promise<SeriesPoint | undefined> {
    try {
      return await this.readPoint(id);
    } catch (error) {
      if (error instanceof SeriesDamage) return undefined;
      throw error;
    }
  }

  /**
   * Returns a point and its bases, with the full backup last.
   *
   * @throws like `readPoint`
   */
  async readChain(id: string): Promise<readonly SeriesPoint[]> {
    const candidates = this.ids.filter((other) => other <= id && chainOf(other) === chainOf(id));
    for (const batch of inBatches(candidates)) await Promise.all(batch.map((other) => this.findPoint(other)));
    let point = await this.readPoint(id);
    const chain = [point];
    for (let { base } = point; base !== null; { base } = point) {
      point = await this.readPoint(base.id);
      if (point.sha256 !== base.sha256) throw new SeriesDamage(manifestName(base.id));
      chain.push(point);
    }
    return chain;
  }

  /**
   * Passes on each stored version of a group's pages, oldest first. They are valid only if this resolves.
   *
   * @throws like `readPoint`
   */
  async readPages(chain: readonly SeriesPoint[], group: ManifestGroup, onPage: PageReceiver): Promise<void> {
    await this.#readFiles(filesOf(chain, group.name), (index, page) => {
      // The file may have shrunk since.
      if (index * PAGE_BYTES < group.bytes) onPage(index, page);
    });
  }

  /**
   * Checks the files that a point needs, except for those that were already read.
   *
   * @throws like `readPoint`
   */
  async verify(id: string): Promise<void> {
    const chain = await this.readChain(id);
    const needed = (await this.readPoint(id)).backup.groups.flatMap(({ name }) => filesOf(chain, name));
    const unread = needed.filter(({ name }) => !this.#verified.has(name));
    await this.#readFiles(unread, () => {});
  }

  async #readFiles(files: readonly PagesFile[], onPage: PageReceiver): Promise<void> {
    const open = async (file: PagesFile) => ({
      name: file.name,
      pieces: file.bytes > PREFETCH_BYTES_MAX ? this.#getChecked(file) : [await collect(this.#getChecked(file))],
    });
    for (const batch of inBatches(files))
      for (const { name, pieces } of await Promise.all(batch.map(open))) {
        const decoder = new PageDecoder(name, onPage);
        for await (const piece of pieces) decoder.push(piece);
        decoder.end();
      }
  }

  async *#getChecked({ name, bytes, sha256 }: PagesFile): AsyncGenerator<Uint8Array, void, void> {
    const hash = createHash("sha256");
    for await (const piece of this.#get(name, bytes)) {
      hash.update(piece);
      yield piece;
    }
    if (hash.digest("hex") !== sha256) throw new SeriesDamage(name);
    this.#verified.add(name);
  }

  async *#get(name: string, bytesMax: number): AsyncGenerator<Uint8Array, void, void> {
    let bytes = 0;
    try {
      for await (const piece of this.destination.get(name)) {
        bytes += piece.length;
        if (bytes > bytesMax) throw new SeriesDamage(name);
        yield piece;
      }
    } catch (error) {
      throw failureOf(error).code === "not-stored" ? new SeriesDamage(name, "missing") : error;
    }
  }
}

/**
 * Lists the files that make up a group at the first point of `chain`, oldest first.
 *
 * @throws `SeriesDamage`
 */
export function filesOf(chain: readonly SeriesPoint[], group: string): readonly PagesFile[] {
  const files: PagesFile[] = [];
  for (const { id, backup, pages } of chain) {
    const index = backup.groups.findIndex(({ name }) => name === group);
    const stored = pages[index];
    if (stored === undefined) break;
    if (stored === null) continue;
    files.push({ ...stored, name: pagesName(id, index) });
    if (stored.isWhole) return files.reverse();
  }
  throw new SeriesDamage(manifestName((chain[0] as SeriesPoint).id));
}

/** Splits items into batches whose requests may run concurrently. */
export function* inBatches<T>(items: readonly T[]): Generator<readonly T[], void, void> {
  for (let at = 0; at < items.length; at += REQUESTS_MAX) yield items.slice(at, at + REQUESTS_MAX);
}

async function collect(pieces: AsyncIterable<Uint8Array>): Promise<Buffer> {
  const all: Uint8Array[] = [];
  for await (const piece of pieces) all.push(piece);
  return Buffer.concat(all);
}
