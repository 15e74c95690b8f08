import type { Env, Timer } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import { isProofOfEnd } from "../../transport/index.ts";
import type { LinkClose } from "../../wire/index.ts";
import type { MemberConnection } from "../peers/member-connection.ts";

/** A peer that is alive has this long to replace a connection that was reset. */
const RECONNECT_MS = 1_000;
/** An observer need not connect again, so its crash is forgotten once its leases have expired in any case. */
const REMEMBER_MS = 10_000;

/**
 * The peers whose processes have recently crashed. As for a leader, the evidence is a connection that has broken, and
 * silence is none. Where an election asks the other voters, this waits until the peer's address refuses a connection,
 * or until the peer has had time to reconnect.
 */
export class CrashedPeers {
  readonly #after: Env["after"];
  readonly #onCrash: () => void;
  readonly #broken = new Map<PeerId, { readonly hasCrashed: boolean; readonly timer: Timer }>();

  constructor(after: Env["after"], onCrash: () => void) {
    this.#after = after;
    this.#onCrash = onCrash;
  }

  get isEmpty(): boolean {
    return this.#broken.size === 0;
  }

  has(peer: PeerId): boolean {
    return this.#broken.get(peer)?.hasCrashed === true;
  }

  onConnected({ peer }: MemberConnection): void {
    this.#forget(peer);
  }

  onDisconnected({ peer }: MemberConnection, { by }: LinkClose): void {
    if (by === "none") this.#set(peer, false, RECONNECT_MS, () => this.#confirm(peer));
  }

  onDialFailed(peer: PeerId, error: Error): void {
    if (this.#broken.get(peer)?.hasCrashed === false && isProofOfEnd(error)) this.#confirm(peer);
  }

  #confirm(peer: PeerId): void {
    this.#set(peer, true, REMEMBER_MS, () => this.#forget(peer));
    this.#onCrash();
  }

  #set(peer: PeerId, hasCrashed: boolean, forMs: number, then: () => void): void {
    this.#forget(peer);
    this.#broken.set(peer, { hasCrashed, timer: this.#after(forMs, then) });
  }

  #forget(peer: PeerId): void {
    this.#broken.get(peer)?.timer.cancel();
    this.#broken.delete(peer);
  }
}
