import { blake3 } from "@noble/hashes/blake3.js";
import { assert } from "../env/index.ts";

export const EXPORTER_SECRET_BYTES = 32;

/**
 * Derives key material for one connection from a secret that only its two ends know.
 *
 * The derivation is keyed BLAKE3 with extended output. The secret is exported from TLS only once, so key material is
 * still available after the socket closes, and all transports derive it the same way.
 */
export class KeyExporter {
  readonly #secret: Uint8Array;

  /** @param secret - 32 bytes that only the two ends know */
  constructor(secret: Uint8Array) {
    assert(secret.length === EXPORTER_SECRET_BYTES, "the exporter secret must be 32 bytes");
    this.#secret = Uint8Array.from(secret);
  }

  export(label: string, context: Uint8Array, length: number): Uint8Array {
    const name = Buffer.from(label);
    // The length of the label comes first, so that two different pairs of label and context never produce the same
    // bytes.
    const nameLength = Buffer.alloc(4);
    nameLength.writeUInt32BE(name.length);
    return blake3(Buffer.concat([nameLength, name, context]), { key: this.#secret, dkLen: length });
  }
}
