import type { Scope } from "../../env/index.ts";
import { HeldProofs, type PeerId, type Secret, SecretProofs, UniqueId } from "../../identity/index.ts";
import { CLOSE, type Link } from "../../wire/index.ts";
import type { MemberConnection } from "./member-connection.ts";

/** Grace period for the proof of a member that switches to a new secret at the same time as this one. */
const CUT_AFTER_MS = 500;

/** The link that a proof is bound to. */
export type ProvenLink = { readonly remoteId: PeerId; exportKey: Link["exportKey"] };
/** The side that sends a proof. The proof depends on it, so that a peer cannot return the proof that it received. */
export type HelloSide = "dial" | "accept";

export interface SecretProofTrackerOptions {
  readonly scope: Scope;
  readonly selfId: PeerId;
  readonly group: UniqueId;
  /** The initial group secrets. If there are none, proving the network secret is enough. */
  readonly secrets: readonly Secret[];
}

/**
 * Tracks which group secrets each connected member has proved.
 * A hello proves one secret. A member with several secrets, or new ones, proves them all in a frame on each connection,
 * so rotation needs no reconnect.
 */
export class SecretProofTracker {
  readonly proofs: SecretProofs;
  readonly #options: SecretProofTrackerOptions;
  readonly #held = new Map<MemberConnection, HeldProofs>();
  #wereReplaced = false;

  constructor(options: SecretProofTrackerOptions) {
    this.#options = options;
    this.proofs = new SecretProofs(options.selfId, options.secrets);
  }

  get all(): readonly Secret[] {
    return this.proofs.secrets;
  }

  /**
   * Connected members that have not proved the first secret. They would be disconnected if this member dropped the
   * other secrets now.
   */
  get withoutFirst(): readonly PeerId[] {
    const [first] = this.all;
    if (first === undefined) return [];
    return [...this.#held].filter(([{ link }, held]) => link.isOpen && !held.proves(first)).map(([{ peer }]) => peer);
  }

  /** The key material for the proofs of one side of a link. */
  exported(stream: ProvenLink, side: HelloSide): Uint8Array {
    return stream.exportKey(`mosaik group ${side}`, UniqueId.toBytes(this.#options.group), 32);
  }

  /** @param proof - the proof from the member's hello */
  add(connection: MemberConnection, proof: Uint8Array): void {
    const { peer, link } = connection;
    this.#held.set(
      connection,
      new HeldProofs(peer, () => this.exported(link, link.isInitiator ? "accept" : "dial"), proof),
    );
  }

  /** Called after the first frame is sent on a new connection. The secrets may have changed during the handshake. */
  onOpen(connection: MemberConnection): void {
    if (this.all.length > 1 || this.#wereReplaced) this.#resendProofs(connection);
  }

  onProofs(connection: MemberConnection, proofs: Uint8Array): void {
    this.#held.get(connection)?.take(proofs);
  }

  remove(connection: MemberConnection): void {
    this.#held.delete(connection);
  }

  /** Replaces the secrets, and closes connections that have proved none of the new ones. */
  replace(secrets: readonly Secret[]): void {
    this.proofs.replace(secrets);
    this.#wereReplaced = true;
    for (const connection of this.#held.keys()) this.#resendProofs(connection);
  }

  #resendProofs(connection: MemberConnection): void {
    const { link } = connection;
    if (!link.isOpen) return;
    const proofs = this.proofs.proveAll(this.exported(link, link.isInitiator ? "dial" : "accept"));
    connection.send({ type: "secret-proofs", proofs });
    if (!this.#lacksCurrentSecret(connection)) return;
    this.#options.scope.after(CUT_AFTER_MS, () => {
      if (this.#lacksCurrentSecret(connection))
        void connection.close(
          CLOSE.groupInvalidProof,
          "the group secret used for this connection is no longer accepted",
        );
    });
  }

  #lacksCurrentSecret(connection: MemberConnection): boolean {
    const held = this.#held.get(connection);
    return held !== undefined && connection.link.isOpen && !this.all.some((secret) => held.proves(secret));
  }
}
