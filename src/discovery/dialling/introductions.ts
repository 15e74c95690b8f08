import { LIMITS, type Logger, type Scope } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import type { PeerAddress } from "../../transport/index.ts";
import type { Link } from "../../wire/index.ts";
import type { PeerEntry } from "../catalog/index.ts";
import { describeFailure } from "./bootstrap-error-texts.ts";

export interface IntroductionsInit {
  readonly scope: Scope;
  readonly logger: Logger;
  readonly entryOf: (id: PeerId) => PeerEntry | undefined;
  readonly isLinked: (id: PeerId) => boolean;
  readonly dial: (address: PeerAddress) => Promise<Link>;
  readonly adopt: (link: Link) => void;
}

/**
 * Dials peers that do not know this node yet, because gossip about it is still on its way to them. They get our entry
 * first over the new link.
 *
 * A dial that fails is not repeated here. The caller asks again when the peer rejects it again.
 */
export class Introductions {
  readonly #init: IntroductionsInit;
  /** Peers that are being dialled. */
  readonly #dialled = new Set<PeerId>();

  constructor(init: IntroductionsInit) {
    this.#init = init;
  }

  /**
   * Does nothing if there is a link, the peer is unknown or being dialled, or `LIMITS.introductionsMax` dials are in
   * flight.
   */
  begin(id: PeerId): void {
    const { scope, logger, entryOf, isLinked, dial, adopt } = this.#init;
    const entry = entryOf(id);
    if (entry === undefined || isLinked(id) || scope.isClosed) return;
    if (this.#dialled.has(id) || this.#dialled.size >= LIMITS.introductionsMax) return;
    this.#dialled.add(id);
    scope.spawn(() =>
      dial({ id, addresses: entry.addresses }).then(
        (link) => {
          this.#dialled.delete(id);
          adopt(link);
        },
        (cause: unknown) => {
          this.#dialled.delete(id);
          logger.debug({ peer: id, problem: describeFailure(cause) }, "cannot reach a peer to introduce this node");
        },
      ),
    );
  }
}
