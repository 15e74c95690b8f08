import { hashBytes, Identity, UniqueId } from "../../../src/identity/index.ts";
import type { FuzzRandom } from "./fuzz-random.ts";

/** A decoder for bytes of a peer or a file. */
export interface FuzzTarget {
  readonly name: string;
  /** Makes random valid bytes. `number` counts the calls from 0. */
  readonly make: (chance: FuzzRandom, number: number) => Uint8Array;
  /** How many valid inputs are made and then damaged, if the default is too few. */
  readonly validInputs?: number;
  /** Decodes bytes. Some decoders refuse bytes by returning undefined. @throws DecodeError */
  readonly decode: (bytes: Uint8Array) => unknown;
}

export function id(chance: FuzzRandom): UniqueId {
  return UniqueId.fromBytes(hashBytes(`${chance.below(8)}`));
}

export function text(chance: FuzzRandom, lengthMax: number): string {
  const letters = ["a", "Z", "0", "-", ".", "é", "≤", "😀", " "];
  return chance.list(lengthMax, () => chance.pick(letters)).join("");
}

export const IDENTITIES: readonly Identity[] = ["ada", "bob", "cyd"].map((name) => Identity.fromSeed(hashBytes(name)));
