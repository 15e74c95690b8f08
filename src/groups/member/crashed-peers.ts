import { LIMITS } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import { isProofOfEnd } from "../../transport/index.ts";
import type { LinkClose } from "../../wire/index.ts";
import type { MemberConnection } from "../peers/member-connection.ts";

/**
 * Reports the peers whose processes have crashed. As for a leader, a broken connection raises the suspicion, and silence
 * does not. A reset breaks a connection too, so the proof is a dial that fails with `isProofOfEnd`.
 */
export class CrashedPeers {
  /** Called for each proof. It covers only the processes that have run so far, because the peer may restart. */
  onCrash: (peer: PeerId) => void = () => {};
  readonly #onSuspect: () => void;
  /** The newest last. */
  readonly #suspects = new Set<PeerId>();

  constructor(onSuspect: () => void) {
    this.#onSuspect = onSuspect;
  }

  /** True if the peer's last connection broke. */
  suspects(peer: PeerId): boolean {
    return this.#suspects.has(peer);
  }

  onConnected({ peer }: MemberConnection): void {
    this.#suspects.delete(peer);
  }

  onDisconnected({ peer }: MemberConnection, { by }: LinkClose): void {
    if (by !== "none") return;
    const suspects = this.#suspects.add(peer);
    if (suspects.size > LIMITS.memberConnectionsMax) suspects.delete(suspects.keys().next().value as PeerId);
    this.#onSuspect();
  }

  onDialFailed(peer: PeerId, error: Error): void {
    if (this.suspects(peer) && isProofOfEnd(error)) this.onCrash(peer);
  }
}
