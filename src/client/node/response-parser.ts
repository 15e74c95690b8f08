/** The most characters in the head of a response, or in a line between its chunks. */
const TEXT_LENGTH_MAX = 65_536;

export interface ResponseHead {
  readonly status: number;
  /** Takes a name in lower case. The values of a repeated header are joined with commas. */
  get(name: string): string | null;
}

export interface ResponseEvents {
  onHead(head: ResponseHead): void;
  onBody(bytes: Buffer): void;
  /** @param isReusable - whether the connection can carry another request */
  onEnd(isReusable: boolean): void;
}

/** Decodes one HTTP/1.1 response to a `POST`. */
export class ResponseParser {
  readonly #events: ResponseEvents;
  /** What follows the bytes that are left of the body or chunk. */
  #next: "head" | "size" | "chunk-end" | "trailer" | "close" | "end" = "head";
  #leftBytes = 0;
  /** The start of a head or line. */
  #text = "";
  #isKeptAlive = false;

  constructor(events: ResponseEvents) {
    this.#events = events;
  }

  /** True if the response has no length, so that closing the connection completes it. */
  get endsWithConnection(): boolean {
    return this.#next === "close";
  }

  /** Must not be called after `onEnd`. @throws if the bytes are not HTTP */
  push(bytes: Buffer): void {
    for (let at = 0; at < bytes.length; ) {
      if (this.#leftBytes > 0) {
        const part = bytes.subarray(at, at + this.#leftBytes);
        at += part.length;
        this.#leftBytes -= part.length;
        this.#events.onBody(part);
      } else at = this.#readText(bytes, at);
      if (this.#next === "end" && this.#leftBytes === 0)
        return this.#events.onEnd(this.#isKeptAlive && at === bytes.length);
    }
  }

  /** @returns the offset of the first byte that it has not used */
  #readText(bytes: Buffer, at: number): number {
    const ending = this.#next === "head" ? "\r\n\r\n" : "\r\n";
    const known = this.#text.length;
    // Short steps avoid turning a long body into text.
    const text = this.#text + bytes.toString("latin1", at, at + 512);
    const length = text.indexOf(ending, known - ending.length);
    if (text.length > TEXT_LENGTH_MAX) throw invalid();
    this.#text = length < 0 ? text : "";
    if (length < 0) return at + text.length - known;
    if (this.#next === "head") this.#onHead(text.slice(0, length + 2));
    else this.#onLine(text.slice(0, length));
    return at + length + ending.length - known;
  }

  #onHead(text: string): void {
    if (!/^HTTP\/1\.[01] [1-5]\d\d[ \r]/.test(text)) throw invalid();
    const status = Number(text.slice(9, 12));
    if (status < 200) return;
    const lowerCase = text.toLowerCase();
    const get = (name: string): string | null => {
      const start = `\r\n${name}:`;
      let values: string | null = null;
      for (let at = lowerCase.indexOf(start); at >= 0; at = lowerCase.indexOf(start, at + 1)) {
        const value = text.slice(at + start.length, text.indexOf("\r\n", at + 1)).trim();
        values = values === null ? value : `${values}, ${value}`;
      }
      return values;
    };
    const coding = get("transfer-encoding");
    const length = get("content-length");
    if (coding !== null && (length !== null || coding.toLowerCase() !== "chunked")) throw invalid();
    if (length !== null && !/^\d{1,15}$/.test(length)) throw invalid();
    this.#isKeptAlive = text[7] === "1" && !/close/i.test(get("connection") ?? "");
    if (status === 204 || status === 304) this.#next = "end";
    else if (coding !== null) this.#next = "size";
    else {
      this.#next = length === null ? "close" : "end";
      this.#leftBytes = Number(length ?? Infinity);
    }
    this.#events.onHead({ status, get });
  }

  #onLine(line: string): void {
    if (this.#next === "size") {
      if (!/^[\da-f]{1,12}[ \t]*(;|$)/i.test(line)) throw invalid();
      this.#leftBytes = Number.parseInt(line, 16);
      this.#next = this.#leftBytes > 0 ? "chunk-end" : "trailer";
    } else if (line === "") this.#next = this.#next === "trailer" ? "end" : "size";
    else if (this.#next === "chunk-end") throw invalid();
  }
}

function invalid(): Error {
  return Object.assign(new Error("the response is not valid HTTP/1.1"), { code: "EPROTO" });
}
