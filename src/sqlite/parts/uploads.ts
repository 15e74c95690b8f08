/**
 * The large commands that have not run yet, as part of the state machine. Changing one of their limits needs a new
 * version.
 */
import { Rejection } from "../../env/index.ts";
import { type DecodedPartStep, joinParts, WRITE_BYTES_MAX } from "./part-steps.ts";

/** The reason for rejecting a step whose upload does not fit, has been dropped, or lacks a part. */
export const NO_UPLOAD = "no-upload";
/** An upload is dropped this long after its last part, by the group's time. */
export const UPLOAD_IDLE_MS = 30_000;
const RESERVED_BYTES_MAX = 4 * WRITE_BYTES_MAX;

interface Upload {
  readonly totalBytes: number;
  readonly parts: Uint8Array[];
  receivedBytes: number;
  heardMs: number;
}

/** A snapshot has one chunk without data for each upload, and then one for each of its parts. */
export type UploadChunk = readonly [seed: string, totalBytes: number, heardMs: number, data?: Uint8Array];

export class Uploads {
  /** By seed, the oldest first. */
  readonly #uploads = new Map<string, Upload>();

  expire(timeMs: number): void {
    for (const [seed, { heardMs }] of this.#uploads) if (timeMs - heardMs >= UPLOAD_IDLE_MS) this.#uploads.delete(seed);
  }

  /**
   * Applies any step but `run`.
   *
   * @param holder - the process that holds the writer lock
   * @throws Rejection
   */
  apply({ kind, seed, offset, data }: DecodedPartStep, timeMs: number, holder: string | undefined): void {
    if (kind === "part") return this.#append(seed, offset, data, timeMs);
    this.#uploads.delete(seed);
    if (kind === "drop") return;
    // The other uploads cannot run before the holder's commit, so they must not keep it waiting.
    if (holder !== undefined && seed.startsWith(holder))
      for (const other of this.#uploads.keys())
        if (!this.#fits(offset) && !other.startsWith(holder)) this.#uploads.delete(other);
    if (offset > WRITE_BYTES_MAX || !this.#fits(offset)) throw new Rejection(NO_UPLOAD);
    this.#uploads.set(seed, { totalBytes: offset, parts: [], receivedBytes: 0, heardMs: timeMs });
  }

  /**
   * Removes an upload.
   *
   * @returns its command
   * @throws Rejection
   */
  take(seed: string): Uint8Array {
    const upload = this.#uploads.get(seed);
    if (upload === undefined || upload.receivedBytes < upload.totalBytes) throw new Rejection(NO_UPLOAD);
    this.#uploads.delete(seed);
    return joinParts(upload.parts);
  }

  snapshot(): UploadChunk[] {
    return [...this.#uploads].flatMap(([seed, { totalBytes, heardMs, parts }]): UploadChunk[] => [
      [seed, totalBytes, heardMs],
      ...parts.map((data): UploadChunk => [seed, totalBytes, heardMs, data]),
    ]);
  }

  restore(chunks: readonly UploadChunk[]): void {
    this.#uploads.clear();
    for (const [seed, totalBytes, heardMs, data] of chunks) {
      if (data === undefined) this.#uploads.set(seed, { totalBytes, parts: [], receivedBytes: 0, heardMs });
      else this.#append(seed, (this.#uploads.get(seed) as Upload).receivedBytes, data, heardMs);
    }
  }

  #append(seed: string, offset: number, data: Uint8Array, timeMs: number): void {
    const upload = this.#uploads.get(seed);
    if (upload?.receivedBytes !== offset || offset + data.length > upload.totalBytes) throw new Rejection(NO_UPLOAD);
    // The data is a view of the log's memory.
    upload.parts.push(new Uint8Array(data));
    upload.receivedBytes += data.length;
    upload.heardMs = timeMs;
  }

  #fits(bytes: number): boolean {
    return [...this.#uploads.values()].reduce((sum, { totalBytes }) => sum + totalBytes, bytes) <= RESERVED_BYTES_MAX;
  }
}
