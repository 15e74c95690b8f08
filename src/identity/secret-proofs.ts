import { LIMITS } from "../env/index.ts";
import type { PeerId } from "./ids.ts";
import { PROOF_BYTES, type Secret } from "./secret.ts";

/** How many peers' choices are remembered. An evicted peer's choice is rediscovered by trial. */
const PEERS_MAX = 4_096;
const NOTHING = new Uint8Array(0);

/** One form of one secret. */
interface Choice {
  readonly secret: Secret;
  readonly form: number;
}

interface Memory {
  /** What the next proof for this peer uses. */
  readonly choice: Choice;
  /** The choices that the peer has rejected since it last proved a secret. */
  readonly refused: readonly Choice[];
}

/** The connection that a proof belongs to. */
interface Stream {
  readonly remoteId: PeerId;
}

/**
 * Creates and verifies proofs of shared secrets, and chooses a secret and form (see `Secret`) for each peer.
 *
 * A node accepts every form of every secret in its list. It proves its first secret as typed, until the peer proves a
 * different one. After a rejection, the next dial tries the next choice. Two nodes can therefore connect if they have
 * any secret in common.
 */
export class SecretProofs {
  readonly #selfId: PeerId;
  readonly #memory = new Map<PeerId, Memory>();
  readonly #shownOn = new WeakMap<Stream, Choice>();
  #secrets: readonly Secret[] = [];
  /** In the order in which they are tried. */
  #choices: readonly Choice[] = [];

  /** @param secrets - without secrets, proofs are empty and only empty proofs are accepted */
  constructor(selfId: PeerId, secrets: readonly Secret[]) {
    this.#selfId = selfId;
    this.replace(secrets);
  }

  get secrets(): readonly Secret[] {
    return this.#secrets;
  }

  /** The number of different proofs that this node can present. */
  get choiceCount(): number {
    return this.#choices.length;
  }

  replace(secrets: readonly Secret[]): void {
    this.#secrets = secrets;
    this.#choices = secrets
      .flatMap((secret) => Array.from({ length: secret.formCount }, (_, form) => ({ secret, form })))
      .sort((a, b) => a.form - b.form);
    this.#memory.clear();
  }

  /** @param exported - returns the key material for `Secret.prove`. Not called if there is no secret */
  prove(stream: Stream, exported: () => Uint8Array): Uint8Array {
    const choice = this.#secretChoiceFor(stream.remoteId);
    if (choice === undefined) return NOTHING;
    this.#shownOn.set(stream, choice);
    return choice.secret.prove(this.#selfId, exported(), choice.form);
  }

  /** The concatenated proofs of the first `LIMITS.secretProofsMax` secrets, for the peer's `HeldProofs.take`. */
  proveAll(exported: Uint8Array): Uint8Array {
    const shown = this.#secrets.slice(0, LIMITS.secretProofsMax);
    return Buffer.concat(shown.map((secret) => secret.prove(this.#selfId, exported)));
  }

  /**
   * Returns whether the peer's proof is valid. A node with a secret and a node without one reject each other in both
   * directions. Otherwise, unauthenticated peers could enter the network through a node that lacks the secret.
   */
  verify({ remoteId }: Stream, exported: () => Uint8Array, proof: Uint8Array): boolean {
    if (this.#secrets.length === 0) return proof.length === 0;
    const material = exported();
    for (const secret of this.#secrets) {
      const form = secret.formOf(remoteId, material, proof);
      const choice = this.#choices.find((one) => one.secret === secret && one.form === form);
      if (choice === undefined) continue;
      this.#rememberPeer(remoteId, { choice, refused: [] });
      return true;
    }
    return false;
  }

  /**
   * Called when the peer has rejected this connection's proof.
   *
   * @returns true if another choice is left to try, so that the caller should dial again
   */
  onRefused(stream: Stream): boolean {
    const { remoteId } = stream;
    const shown = this.#shownOn.get(stream);
    if (shown === undefined) return false;
    // Another dial has changed the choice for this peer in the meantime, or the secrets were replaced.
    if (shown !== this.#secretChoiceFor(remoteId)) return true;
    const refused = [...(this.#memory.get(remoteId)?.refused ?? []), shown];
    const choice = this.#choices.find((one) => !refused.includes(one));
    if (choice === undefined) this.#memory.delete(remoteId);
    else this.#rememberPeer(remoteId, { choice, refused });
    return choice !== undefined;
  }

  #secretChoiceFor(peer: PeerId): Choice | undefined {
    return this.#memory.get(peer)?.choice ?? this.#choices[0];
  }

  #rememberPeer(peer: PeerId, memory: Memory): void {
    this.#memory.delete(peer);
    this.#memory.set(peer, memory);
    if (this.#memory.size > PEERS_MAX) this.#memory.delete(this.#memory.keys().next().value as PeerId);
  }
}

/**
 * The proofs that a peer has presented on one open link: the one in its hello, and its latest `SecretProofs.proveAll`.
 * They are kept because this node may learn a secret after the peer has proved it.
 */
export class HeldProofs {
  readonly #peer: PeerId;
  readonly #exported: () => Uint8Array;
  readonly #hello: Uint8Array;
  #later: readonly Uint8Array[] = [];
  #results = new WeakMap<Secret, boolean>();

  /** @param exported - returns the key material that the peer uses for its proofs on this link */
  constructor(peer: PeerId, exported: () => Uint8Array, hello: Uint8Array) {
    this.#peer = peer;
    this.#exported = exported;
    this.#hello = hello;
  }

  /** Stores the output of `proveAll` without verifying it. Proofs beyond `LIMITS.secretProofsMax` are ignored. */
  take(bytes: Uint8Array): void {
    const length = Math.min(LIMITS.secretProofsMax, Math.floor(bytes.length / PROOF_BYTES));
    this.#later = Array.from({ length }, (_, at) =>
      Uint8Array.from(bytes.subarray(at * PROOF_BYTES, (at + 1) * PROOF_BYTES)),
    );
    this.#results = new WeakMap();
  }

  /** Must be called only while the link is open. */
  proves(secret: Secret): boolean {
    const known = this.#results.get(secret);
    if (known !== undefined) return known;
    const exported = this.#exported();
    const result = [this.#hello, ...this.#later].some((proof) => secret.verify(this.#peer, exported, proof));
    this.#results.set(secret, result);
    return result;
  }
}
