import { Buffer } from "node:buffer";
import { type ParsedCertificate, readCertificate } from "./certificate.ts";

const KEPT_MAX = 16;

/**
 * Keeps the latest intermediates as they were parsed, since most peers show the same ones. The cache saves a third of a check. It keeps no verdict: times
 * and roots are looked at for each ticket.
 */
export class Intermediates {
  /** The oldest comes first. */
  readonly #byBytes = new Map<string, ParsedCertificate>();

  /** @throws DecodeError */
  read(der: Uint8Array): ParsedCertificate {
    const bytes = Buffer.from(der).toString("latin1");
    // A copy, since the parsed certificate refers to its bytes, and the caller may change those.
    const certificate = this.#byBytes.get(bytes) ?? readCertificate(Uint8Array.from(der));
    this.#byBytes.delete(bytes);
    this.#byBytes.set(bytes, certificate);
    if (this.#byBytes.size > KEPT_MAX) this.#byBytes.delete(this.#byBytes.keys().next().value as string);
    return certificate;
  }
}
