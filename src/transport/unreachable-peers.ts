import type { Clock, ProblemReporter } from "../env/index.ts";
import { type PeerId, UniqueId } from "../identity/index.ts";
import { DialError, type DialFailure, type PeerAddress, RelayFull } from "./types.ts";

/**
 * A peer is reported once dials to it have failed for this long, but only if it was seen alive meanwhile, because a
 * dead peer stays for minutes in the catalog of nodes that never had a link to it.
 */
const ALIVE_US = 30_000_000;
/** Failures further apart than this count as separate. A node that needs the peer dials again sooner. */
const GAP_US = 45_000_000;
const PEERS_MAX = 64;
/**
 * Failures that mean that the peer is not at its addresses. If all hosts use the same port, a loopback address of the
 * peer leads to this node (`self`), and the address of a container leads to another node (`wrong-peer`).
 */
const NOT_THERE: readonly DialFailure[] = ["unreachable", "self", "wrong-peer"];

/**
 * Reports peers that other members can still reach but this node cannot. Most often such a peer announces the address
 * of a container, or is behind a firewall.
 */
export class UnreachablePeers {
  readonly #clock: Clock;
  readonly #problems: ProblemReporter;
  readonly #relayLoss: () => string | undefined;
  readonly #failing = new Map<PeerId, { readonly sinceUs: number; readonly lastUs: number; isAlive: boolean }>();

  /** @param relayLoss - see `CircuitSource` */
  constructor(clock: Clock, problems: ProblemReporter, relayLoss: () => string | undefined) {
    this.#relayLoss = relayLoss;
    this.#clock = clock;
    this.#problems = problems;
  }

  onFailed({ id, addresses }: PeerAddress, cause: unknown): void {
    if (id === undefined || !(cause instanceof DialError) || !NOT_THERE.includes(cause.failure)) return;
    const nowUs = this.#clock.monotonicUs();
    const known = this.#failing.get(id);
    const isFirst = known === undefined || nowUs - known.lastUs > GAP_US;
    const { sinceUs, isAlive } = isFirst ? { sinceUs: nowUs, isAlive: false } : known;
    this.#failing.delete(id);
    this.#failing.set(id, { sinceUs, lastUs: nowUs, isAlive });
    if (this.#failing.size > PEERS_MAX) this.#failing.delete(this.#failing.keys().next().value as PeerId);
    if (cause instanceof RelayFull) {
      const fix = "open fewer streams and services through the relay, or add a relay";
      return this.#reportUnreachable(id, `cannot connect to peer ${UniqueId.short(id)} (${cause.message}); ${fix}`);
    }
    if (!isAlive || nowUs - sinceUs < ALIVE_US) return;
    const where = addresses.length === 0 ? "advertises no address" : `does not answer at ${addresses.join(" or ")}`;
    const fix =
      this.#relayLoss() ??
      "if it is running, set its `advertise` option to an address that this node can reach, or open the port; " +
        "behind NAT, set `relay: true` on a node that both can reach";
    this.#reportUnreachable(id, `peer ${UniqueId.short(id)} is in the network but ${where}; ${fix}`);
  }

  #reportUnreachable(id: PeerId, text: string): void {
    this.#problems.begin("unreachable", id, text, { lastsMs: GAP_US / 1_000 });
  }

  /** Called when the peer has signed a newer entry. */
  onAlive(id: PeerId): void {
    const known = this.#failing.get(id);
    if (known !== undefined) known.isAlive = true;
  }

  onLinked(id: PeerId): void {
    if (this.#failing.delete(id)) this.#problems.end("unreachable", id);
  }
}
