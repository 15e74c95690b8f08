import type { PeerId } from "../../identity/index.ts";
import type { Link } from "../../wire/index.ts";
import type { ConnectedRelay, PunchEvents } from "../endpoint-types.ts";
import type { Carrier } from "../multiplexer/carrier.ts";
import { PUNCHED_CARRIERS, SERVICE_CARRIER } from "../multiplexer/carrier-kinds.ts";
import type { Circuit, Connection, Protocol } from "../types.ts";
import { Lane, type PunchingOptions, type PunchResult } from "./lane.ts";
import { MovableConnection } from "./movable-connection.ts";
import { PathMonitor } from "./path-monitor.ts";

/**
 * Connects to relayed peers directly, if a relay of both offers that. Groups, services and streams each have a lane
 * with its own connection, so that bulk data delays neither heartbeats nor calls.
 */
export class HolePuncher implements PunchEvents {
  readonly lanes: readonly Lane[];
  /** The attempts that this node has started. */
  readonly results = new Map<PunchResult, number>();
  readonly #options: PunchingOptions;
  readonly #pathMonitor: PathMonitor;

  constructor(options: PunchingOptions) {
    this.#options = options;
    this.#pathMonitor = new PathMonitor(options.env, () => this.#relays);
    const onResult = (result: PunchResult): void => void this.results.set(result, (this.results.get(result) ?? 0) + 1);
    const shared = {
      ...options,
      pathMonitor: this.#pathMonitor,
      onResult,
      connectionsWith: (peer: PeerId) => this.#connectionsWith(peer),
    };
    this.lanes = Object.values(PUNCHED_CARRIERS).map((kind) => new Lane(kind, shared));
  }

  /** The carrier for a new link. Without a relay, the link's lane cannot get its own, so any other will do. */
  find(peer: PeerId, protocol: Protocol): Carrier | undefined {
    const own = this.#laneOf(protocol).carriers.find(peer);
    if (own !== undefined || this.#relays.length > 0) return own;
    return this.lanes.map(({ carriers }) => carriers.find(peer)).findLast((carrier) => carrier !== undefined);
  }

  /** Called with each new link. */
  onLink(link: Link, connection: Connection): void {
    if (!(connection instanceof MovableConnection)) return;
    const lane = this.#laneOf(link.protocol);
    // The peer would have used a carrier that still works on its side.
    if (!link.isInitiator && lane.carriers.has(link.remoteId)) this.#pathMonitor.doubt(link.remoteId);
    lane.add(link, connection);
  }

  onPunch(peer: PeerId, circuit: Circuit): void {
    // The lane of an attempt is known only after its handshake.
    const isRelayed = this.#connectionsWith(peer).some(({ relay }) => relay !== undefined);
    if (isRelayed && this.lanes.some((lane) => lane.admitAttempt(peer)))
      this.#options.transport.acceptCircuit(peer, circuit);
  }

  onDoubt(peer: PeerId): void {
    this.#pathMonitor.doubt(peer);
  }

  onRelayLink({ punching }: ConnectedRelay, hasNewAddress: boolean): void {
    for (const peer of hasNewAddress ? this.#pathMonitor.peers : []) {
      this.#pathMonitor.doubt(peer);
      punching?.doubt(peer);
    }
    for (const lane of this.lanes) lane.planAttempts();
  }

  close(): void {
    for (const lane of this.lanes) lane.close();
  }

  get #relays(): readonly ConnectedRelay[] {
    return this.#options.routes.source?.connectedRelays ?? [];
  }

  #connectionsWith(peer: PeerId): readonly MovableConnection[] {
    return this.lanes.flatMap((lane) => lane.connectionsWith(peer));
  }

  #laneOf(protocol: Protocol): Lane {
    const handler = this.#options.handlers.get(protocol);
    const isService = protocol === SERVICE_CARRIER.protocol || handler?.carrier === SERVICE_CARRIER;
    const kind = PUNCHED_CARRIERS[handler?.isEssential === true ? "groups" : isService ? "services" : "streams"];
    return this.lanes.find(({ carriers }) => carriers.kind === kind) as Lane;
  }
}
