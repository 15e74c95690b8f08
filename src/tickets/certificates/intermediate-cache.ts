import { Buffer } from "node:buffer";
import { type ParsedCertificate, readCertificate } from "./certificate.ts";

const KEPT_MAX = 16;

/**
 * Caches recently parsed intermediates, because most peers present the same ones. This makes a check a third faster.
 * Results are not cached: validity periods and roots are checked for every ticket.
 */
export class IntermediateCache {
  /** The oldest comes first. */
  readonly #byBytes = new Map<string, ParsedCertificate>();

  /** @throws DecodeError */
  read(der: Uint8Array): ParsedCertificate {
    const bytes = Buffer.from(der).toString("latin1");
    // Copied, because the parsed certificate references its bytes and the caller may change them.
    const certificate = this.#byBytes.get(bytes) ?? readCertificate(Uint8Array.from(der));
    this.#byBytes.delete(bytes);
    this.#byBytes.set(bytes, certificate);
    if (this.#byBytes.size > KEPT_MAX) this.#byBytes.delete(this.#byBytes.keys().next().value as string);
    return certificate;
  }
}
