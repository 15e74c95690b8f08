import { promises as files } from "node:fs";
import { CliFailure, EXIT } from "../../terminal/index.ts";
import {
  BUCKET_LIMITS,
  type BucketLimits,
  type BucketReply,
  type BucketRequest,
  sendToBucket,
} from "./bucket-request.ts";
import type { BucketSettings } from "./bucket-settings.ts";
import { escapeXml, parseListing, textOf } from "./bucket-xml.ts";
import {
  checkStoredName,
  type Destination,
  type DestinationContent,
  type DestinationEntry,
  notStored,
  sortByName,
} from "./destination.ts";

/** Amazon allows 10,000 parts, but some compatible stores only 1,000. */
const MAX_PARTS = 1_000;
const MAX_PAGES = 5_000;
const ABORT_UPLOAD_MS = 3_000;

/** The result is valid until the next call. */
type ReadPart = (offset: number, bytes: number) => Promise<Uint8Array>;
type ObjectTarget = Required<Pick<BucketRequest, "action" | "key">>;

/** Transfers one part per request, which bounds both the memory and what a retry repeats. */
export class BucketDestination implements Destination {
  readonly label: string;
  readonly #settings: BucketSettings;
  readonly #signal: AbortSignal;
  readonly #limits: BucketLimits;

  constructor(settings: BucketSettings, signal: AbortSignal, limits: BucketLimits = BUCKET_LIMITS) {
    this.label = settings.label;
    this.#settings = settings;
    this.#signal = signal;
    this.#limits = limits;
  }

  async list(): Promise<readonly DestinationEntry[]> {
    const { prefix } = this.#settings;
    const query: Record<string, string> = { "list-type": "2", delimiter: "/", prefix };
    const entries = new Map<string, DestinationEntry>();
    for (let pages = 0; pages < MAX_PAGES; pages++) {
      const { body } = await this.#send({ action: "list", method: "GET", query });
      const page = parseListing(body.toString(), prefix);
      if (page === undefined) throw this.#invalidReply("list");
      for (const entry of page.entries) entries.set(entry.name, entry);
      if (page.nextToken === undefined) return sortByName(entries.values());
      if (page.nextToken === query["continuation-token"]) throw this.#invalidReply("list");
      query["continuation-token"] = page.nextToken;
    }
    throw this.#failure("list", `the listing has more than ${MAX_PAGES} pages: use a dedicated prefix`);
  }

  async put(name: string, content: DestinationContent): Promise<void> {
    const target = { action: `write ${name} to`, key: this.#keyOf(name) };
    if (!("file" in content))
      return this.#upload(target, content.length, async (offset, bytes) => content.subarray(offset, offset + bytes));
    const fail = (error: Error): never => {
      throw this.#failure(target.action, error.message);
    };
    const file = await files.open(content.file).catch(fail);
    try {
      let buffer: Buffer | undefined;
      await this.#upload(target, (await file.stat()).size, async (offset, bytes) => {
        buffer ??= Buffer.alloc(bytes);
        const { bytesRead } = await file.read(buffer, 0, bytes, offset).catch(fail);
        if (bytesRead < bytes) throw this.#failure(target.action, `${content.file} shrank during the upload`);
        return buffer.subarray(0, bytes);
      });
    } finally {
      await file.close();
    }
  }

  async *get(name: string): AsyncIterable<Uint8Array> {
    const action = `read ${name} from`;
    const request = { action, key: this.#keyOf(name), expectedErrors: ["NoSuchKey", "InvalidRange"] };
    let etag: string | undefined;
    for (let offset = 0, size = 1; offset < size; ) {
      const range = `bytes=${offset}-${offset + this.#limits.partBytes - 1}`;
      const { status, headers, body, errorCode } = await this.#send({ ...request, method: "GET", headers: { range } });
      if (errorCode === "NoSuchKey") throw notStored(this.label, name);
      // An empty object has no first byte.
      if (offset === 0 && errorCode === "InvalidRange") return;
      if (offset > 0 && headers.etag !== etag) throw this.#failure(action, "it was replaced during the download");
      const [, start, total] = /^bytes (\d+)-\d+\/(\d+)$/.exec(headers["content-range"] ?? "") ?? [];
      const isWhole = offset === 0 && status === 200 && start === undefined;
      if (!isWhole && (Number(start) !== offset || body.length === 0)) throw this.#invalidReply(action);
      etag = headers.etag;
      size = isWhole ? body.length : Number(total);
      offset += body.length;
      yield body;
    }
  }

  async delete(name: string): Promise<void> {
    const key = this.#keyOf(name);
    await this.#send({ action: `delete ${name} from`, method: "DELETE", key, expectedErrors: ["NoSuchKey"] });
  }

  async #upload(target: ObjectTarget, size: number, read: ReadPart): Promise<void> {
    if (size > this.#limits.partBytes) await this.#uploadInParts(target, size, read);
    else await this.#putBytes(target, await read(0, size), {});
  }

  async #uploadInParts(target: ObjectTarget, size: number, read: ReadPart): Promise<void> {
    const partBytes = Math.max(this.#limits.partBytes, Math.ceil(size / MAX_PARTS));
    const started = await this.#send({ ...target, method: "POST", query: { uploads: "" } });
    const uploadId = textOf(started.body.toString(), "UploadId");
    if (!uploadId) throw this.#invalidReply(target.action);
    const query = { uploadId };
    try {
      const parts: string[] = [];
      for (let offset = 0; offset < size; offset += partBytes) {
        const partNumber = String(parts.length + 1);
        const bytes = await read(offset, Math.min(partBytes, size - offset));
        const etag = await this.#putBytes(target, bytes, { partNumber, uploadId });
        parts.push(`<Part><PartNumber>${partNumber}</PartNumber><ETag>${escapeXml(etag)}</ETag></Part>`);
      }
      const body = Buffer.from(`<CompleteMultipartUpload>${parts.join("")}</CompleteMultipartUpload>`);
      const headers = { "content-type": "application/xml" };
      const completed = await this.#send({ ...target, method: "POST", query, headers, body });
      if (!completed.body.includes("</CompleteMultipartUploadResult>")) throw this.#invalidReply(target.action);
    } catch (error) {
      // The store charges for unfinished parts, so this runs even after SIGTERM.
      const abort: BucketRequest = { ...target, method: "DELETE", query };
      const limits = { ...this.#limits, attempts: 1 };
      await sendToBucket(this.#settings, abort, limits, AbortSignal.timeout(ABORT_UPLOAD_MS)).catch(() => undefined);
      throw error;
    }
  }

  /** Returns the ETag. A server that replies without one has stored nothing. */
  async #putBytes(target: ObjectTarget, body: Uint8Array, query: Record<string, string>): Promise<string> {
    const { headers } = await this.#send({ ...target, method: "PUT", query, body });
    if (headers.etag === undefined) throw this.#invalidReply(target.action);
    return headers.etag;
  }

  #send(request: BucketRequest): Promise<BucketReply> {
    return sendToBucket(this.#settings, request, this.#limits, this.#signal);
  }

  #keyOf(name: string): string {
    return this.#settings.prefix + checkStoredName(name);
  }

  #invalidReply(action: string): CliFailure {
    return this.#failure(action, `the server sent an invalid S3 reply: check ${this.#settings.names.endpoint}`);
  }

  #failure(action: string, cause: string): CliFailure {
    return new CliFailure(EXIT.no, "destination-failed", `cannot ${action} ${this.label}: ${cause}`);
  }
}
