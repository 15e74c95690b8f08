import { LIMITS } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import { ByteReader, ByteWriter, DecodeError } from "../../wire/index.ts";

/** How many voters are remembered. The most recently seen are kept. */
const VOTERS_MAX = 256;
const VERSION = 1;

export interface KnownVoter {
  readonly name: string;
  readonly addresses: readonly string[];
  /** The last sign of life, on the wall clock. */
  readonly heardMs: number;
}

/** Remembers the name, address and last contact of each voter in this node's groups, including lost voters. */
export class KnownVoters {
  /** Called when a voter is new, or its name or address has changed. */
  onNews: () => void = () => {};
  /** Ordered by last contact. */
  readonly #voters = new Map<PeerId, KnownVoter>();

  get all(): readonly (readonly [PeerId, KnownVoter])[] {
    return [...this.#voters];
  }

  get(peer: PeerId): KnownVoter | undefined {
    return this.#voters.get(peer);
  }

  heard(peer: PeerId, { name, addresses }: Pick<KnownVoter, "name" | "addresses">, heardMs: number): void {
    const known = this.#voters.get(peer);
    this.#voters.delete(peer);
    this.#voters.set(peer, { name, addresses, heardMs });
    if (this.#voters.size > VOTERS_MAX) this.#voters.delete(this.#voters.keys().next().value as PeerId);
    if (known?.name !== name || known.addresses.join() !== addresses.join()) this.onNews();
  }

  encode(): Uint8Array {
    const writer = new ByteWriter().u8(VERSION).varint(this.#voters.size);
    for (const [peer, { name, addresses, heardMs }] of this.#voters) {
      writer.id(peer).text(name).varint(heardMs).varint(addresses.length);
      for (const address of addresses) writer.text(address);
    }
    return writer.finish();
  }

  /**
   * Adds voters from the bytes of `encode`.
   *
   * @throws DecodeError nothing is added then
   */
  load(bytes: Uint8Array): void {
    const reader = new ByteReader(bytes);
    if (reader.u8() !== VERSION) throw new DecodeError("the list of voters was written by a newer version");
    const voters: [PeerId, KnownVoter][] = [];
    for (let left = reader.count(VOTERS_MAX, 35); left > 0; left--) {
      const peer = reader.id() as PeerId;
      const [name, heardMs] = [reader.text(LIMITS.nodeNameBytesMax), reader.varint()];
      const count = reader.count(LIMITS.addressesMax, 1);
      const addresses = Array.from({ length: count }, () => reader.text(LIMITS.addressBytesMax));
      voters.push([peer, { name, addresses, heardMs }]);
    }
    reader.end();
    for (const [peer, voter] of voters) this.#voters.set(peer, voter);
  }
}
