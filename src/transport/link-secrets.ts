import type { Env, Timer } from "../env/index.ts";
import { HeldProofs, type PeerId, type Secret, SecretProofs } from "../identity/index.ts";
import { type ByteStream, CLOSE, type Link, type LinkClose, type LinkProofs } from "../wire/index.ts";

const EXPORT_LABEL = "mosaik network";
/**
 * Peers that have proved only a removed secret are disconnected one by one, so that they do not all redial together.
 */
const CUTS = { firstMs: 500, everyMs: 100, lastMs: 30_000 };
/** Backoff per proof after a peer has rejected all our proofs, however many groups and streams want to dial it. */
const REST_PER_PROOF_MS = 500;

export interface LinkSecretsInit {
  readonly env: Env;
  readonly selfId: PeerId;
  /** The id of the network. */
  readonly network: Uint8Array;
  readonly secrets: readonly Secret[];
  readonly linksOf: (peer: PeerId) => Iterable<Link>;
  readonly cut: (peer: PeerId, code: number, reason: string) => void;
}

/**
 * Proves and verifies the network's secrets on the links of one endpoint.
 *
 * A hello proves one secret. A node with several, or with new ones, proves all of them in a frame on each open link. So
 * no link has to be replaced in a rotation. A peer counts as having a secret if one of its links has proved it: a
 * stream that is not being read does not deliver that frame.
 *
 * A node keeps the proofs that it cannot verify, because it may learn that secret later. Peers that have proved no
 * current secret are disconnected one by one, so that they do not all redial together.
 */
export class LinkSecrets {
  readonly proofs: SecretProofs;
  readonly #init: LinkSecretsInit;
  readonly #ofStreams = new WeakMap<ByteStream, HeldProofs>();
  readonly #ofLinks = new Map<Link, HeldProofs | undefined>();
  readonly #cuts = new Map<PeerId, Timer>();
  /** Peers that recently rejected all our proofs, oldest first. */
  readonly #refusers = new Map<PeerId, { readonly close: LinkClose; readonly untilUs: number }>();
  #wereReplaced = false;

  constructor(init: LinkSecretsInit) {
    this.#init = init;
    this.proofs = new SecretProofs(init.selfId, init.secrets);
  }

  /** The proofs for one handshake. */
  get forHandshake(): LinkProofs {
    return {
      prove: (stream) => this.proofs.prove(stream, () => this.#exportedKey(stream)),
      verify: (stream, proof) => {
        const exported = (): Uint8Array => this.#exportedKey(stream);
        this.#ofStreams.set(stream, new HeldProofs(stream.remoteId, exported, proof));
        return this.proofs.verify(stream, exported, proof);
      },
      onLater: (stream, proofs) => this.#ofStreams.get(stream)?.take(proofs),
    };
  }

  /** Called when a peer has rejected this node's last proof. */
  onAllRefused(peer: PeerId, close: LinkClose): void {
    const nowUs = this.#init.env.clock.monotonicUs();
    for (const [id, { untilUs }] of this.#refusers) {
      if (untilUs > nowUs) break;
      this.#refusers.delete(id);
    }
    this.#refusers.delete(peer);
    this.#refusers.set(peer, { close, untilUs: nowUs + this.proofs.choiceCount * REST_PER_PROOF_MS * 1_000 });
  }

  /** The refusal that a dial to this peer would get again. Undefined if a dial is worth it. */
  recentRefusalOf(peer: PeerId): LinkClose | undefined {
    const last = this.#refusers.get(peer);
    return last !== undefined && last.untilUs > this.#init.env.clock.monotonicUs() ? last.close : undefined;
  }

  add(link: Link, stream: ByteStream): void {
    this.#refusers.delete(link.remoteId);
    this.#ofLinks.set(link, this.#ofStreams.get(stream));
    // The secrets may have changed during the handshake.
    if (this.proofs.secrets.length > 1 || this.#wereReplaced) this.#sendProofs(link);
    if (this.#wereReplaced && !this.#hasProvedAnySecret(link.remoteId))
      this.#scheduleDisconnect(link.remoteId, CUTS.firstMs);
  }

  remove(link: Link): void {
    this.#ofLinks.delete(link);
  }

  replace(secrets: readonly Secret[]): void {
    this.proofs.replace(secrets);
    this.#refusers.clear();
    this.#wereReplaced = true;
    for (const link of this.#ofLinks.keys()) this.#sendProofs(link);
    const left = this.#linkedPeers().filter((peer) => !this.#hasProvedAnySecret(peer));
    const everyMs = Math.min(CUTS.everyMs, (CUTS.lastMs - CUTS.firstMs) / left.length);
    for (const [at, peer] of left.entries()) this.#scheduleDisconnect(peer, CUTS.firstMs + Math.floor(at * everyMs));
  }

  /**
   * Linked peers that have not proved the first secret. They would be disconnected if the other secrets were removed
   * now.
   */
  get peersWithoutFirst(): readonly PeerId[] {
    const [first, ...others] = this.proofs.secrets;
    if (first === undefined || (others.length === 0 && this.#cuts.size === 0)) return [];
    return this.#linkedPeers().filter((peer) => !this.#hasProved(peer, first));
  }

  close(): void {
    for (const timer of this.#cuts.values()) timer.cancel();
    this.#cuts.clear();
  }

  #linkedPeers(): readonly PeerId[] {
    return [...new Set([...this.#ofLinks.keys()].filter(({ isOpen }) => isOpen).map(({ remoteId }) => remoteId))];
  }

  #sendProofs(link: Link): void {
    if (link.isOpen) link.sendProofs(this.proofs.proveAll(this.#exportedKey(link)));
  }

  #hasProved(peer: PeerId, secret: Secret): boolean {
    return [...this.#init.linksOf(peer)].some(
      (link) => link.isOpen && this.#ofLinks.get(link)?.proves(secret) === true,
    );
  }

  #hasProvedAnySecret(peer: PeerId): boolean {
    return this.proofs.secrets.some((secret) => this.#hasProved(peer, secret));
  }

  #scheduleDisconnect(peer: PeerId, delayMs: number): void {
    if (this.#cuts.has(peer)) return;
    const timer = this.#init.env.after(delayMs, () => {
      this.#cuts.delete(peer);
      if (!this.#hasProvedAnySecret(peer))
        this.#init.cut(peer, CLOSE.invalidProof, "the secret used for this link is no longer accepted");
    });
    this.#cuts.set(peer, timer);
  }

  #exportedKey(stream: Pick<ByteStream, "exportKey">): Uint8Array {
    return stream.exportKey(EXPORT_LABEL, this.#init.network, 32);
  }
}
