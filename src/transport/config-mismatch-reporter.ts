import type { Clock, Diagnosis, ProblemReporter } from "../env/index.ts";
import { type PeerId, UniqueId } from "../identity/index.ts";
import { CLOSE, type LinkClose, NAME_OR_SECRET } from "../wire/index.ts";

/** A problem expires unless it is reported again within this time. A rejected peer that keeps trying retries sooner. */
const LASTS_MS = 90_000;
/**
 * Unauthenticated peers can use new ids forever, so only one new peer is reported per interval, and only `PEERS_MAX`
 * are remembered.
 */
const NEWCOMER_EVERY_US = 10_000_000;
const PEERS_MAX = 16;

/** The remote end of a refused connection. */
interface Ends {
  readonly remoteId: PeerId;
  readonly remoteAddress: string;
}

/** Reports links that were rejected because two nodes are configured differently, which an operator has to fix. */
export class ConfigMismatchReporter {
  readonly #clock: Clock;
  readonly #problems: ProblemReporter;
  readonly #prefix: string;
  readonly #peers = new Set<PeerId>();
  #newcomerUs = Number.NEGATIVE_INFINITY;

  /** @param prefix - keeps the keys of its problems apart from those of another instance */
  constructor(clock: Clock, problems: ProblemReporter, prefix = "") {
    this.#prefix = prefix;
    this.#clock = clock;
    this.#problems = problems;
  }

  /** Called when a link that we dialled was refused, by either side. */
  onDialled(ends: Ends, close: LinkClose): void {
    const { remoteAddress: address } = ends;
    const refused = close.by === "us" ? "was rejected by this node" : "rejected this node";
    if (close.code === CLOSE.differentNetwork) {
      const fix = "use the same network name in `Network.create` on both nodes, or remove the address from `bootstrap`";
      const summary = `the node at ${address} is in a different network`;
      this.report(ends, close, `${summary}: ${fix}`, { code: "different-network", summary });
    } else if (close.code === CLOSE.invalidProof) {
      const summary = `the node at ${address}`;
      this.report(ends, close, `${summary} ${refused} because ${differenceOf(close)}`, {
        code: "different-secret",
        summary,
      });
    } else this.#reportVersionMismatch(ends, close, refused);
  }

  /** Called when an incoming link was refused, by either side. */
  onAccepted(ends: Ends, close: LinkClose): void {
    // The port of an incoming connection is different each time.
    const address = ends.remoteAddress.replace(/:\d+$/, "");
    const refused = close.by === "us" ? "was rejected" : "rejected this node";
    if (close.code === CLOSE.invalidProof) {
      this.report(ends, close, `a node connecting from ${address} ${refused} because ${differenceOf(close)}`);
    } else this.#reportVersionMismatch({ remoteId: ends.remoteId, remoteAddress: address }, close, refused);
  }

  onLinked(peer: PeerId): void {
    if (this.#peers.delete(peer)) this.#problems.end("refused", this.#prefix + peer);
  }

  #reportVersionMismatch(ends: Ends, close: LinkClose, refused: string): void {
    if (close.code !== CLOSE.versionMismatch) return;
    const reason = `the node at ${ends.remoteAddress} ${refused} because the two nodes run incompatible versions of mosaik`;
    this.report(ends, close, `${reason}: upgrade the older one`);
  }

  /** @param message - the problem's text */
  report(ends: Ends, { code, reason, by }: LinkClose, message: string, diagnosis?: Diagnosis): void {
    const { remoteId: peer, remoteAddress: address } = ends;
    const nowUs = this.#clock.monotonicUs();
    if (!this.#peers.has(peer)) {
      if (nowUs - this.#newcomerUs < NEWCOMER_EVERY_US) return;
      this.#newcomerUs = nowUs;
      if (this.#peers.size >= PEERS_MAX) this.#peers.delete(this.#peers.values().next().value as PeerId);
      this.#peers.add(peer);
    }
    const fields = { peer: UniqueId.short(peer), address, code, reason, by };
    this.#problems.begin("refused", this.#prefix + peer, message, { diagnosis, fields, lastsMs: LASTS_MS });
  }
}

function differenceOf({ reason }: LinkClose): string {
  const what = reason === NAME_OR_SECRET ? "its `secret` or its network name" : "its `secret`";
  return `${what} differs: use the same value on both nodes`;
}
