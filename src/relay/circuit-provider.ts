import { Buffer } from "node:buffer";
import { type ProblemReporter, Scope } from "../env/index.ts";
import type { PeerId } from "../identity/index.ts";
import {
  type Address,
  type Circuit,
  type CircuitSource,
  type ConnectedRelay,
  parseAddress,
} from "../transport/index.ts";
import { CLOSE } from "../wire/index.ts";
import { FRAME_BYTES_MAX, PUNCH_FEATURE, RELAY_PROTOCOL } from "./messages.ts";
import { RelayClient, type RelayClientOptions } from "./relay-client.ts";
import { RelayServer, TOO_MANY_LINKS } from "./relay-server.ts";
import { reportSharedAddress } from "./shared-address.ts";

const ADDRESS_CHECK_MS = 5_000;

export interface CircuitProviderOptions extends Omit<RelayClientOptions, "scope" | "punchEvents"> {
  /** This relay helps its nodes to punch holes. */
  readonly punches?: boolean;
  readonly problems: ProblemReporter;
  /** Called with an error that indicates a bug in mosaik. */
  readonly onBug: (cause: unknown) => void;
}

/** Supplies the endpoint of a node with circuits. Unless it is a relay, it has no timers until it learns of one. */
export class CircuitProvider implements CircuitSource {
  /** Undefined unless this node is a relay. */
  readonly server: RelayServer | undefined;
  readonly #directory: CircuitProviderOptions["directory"];
  readonly #scope: Scope;
  readonly #client: RelayClient;

  /** Must be called before the endpoint listens. */
  constructor(options: CircuitProviderOptions) {
    const { env, endpoint, transport, directory } = options;
    const server = directory.self.isRelay === true ? new RelayServer(directory.selfId, transport) : undefined;
    this.server = server;
    this.#directory = directory;
    this.#scope = new Scope(env, options.onBug);
    this.#client = new RelayClient({ ...options, scope: this.#scope, punchEvents: endpoint.allowPunching() });
    if (server !== undefined)
      this.#scope.every(ADDRESS_CHECK_MS, () => reportSharedAddress(directory, transport, options.problems));
    endpoint.useCircuits(this);
    endpoint.handle(RELAY_PROTOCOL, {
      frameBytesMax: FRAME_BYTES_MAX,
      versionMin: 1,
      versionMax: 1,
      features: server === undefined || options.punches === true ? PUNCH_FEATURE : 0,
      accept: (_, { remoteId, remoteAddress }) => {
        if (server === undefined) return { refuse: CLOSE.invalidAlpn, reason: "this node is not a relay" };
        if (!server.hasRoomFor(remoteId)) return { refuse: CLOSE.overloaded, reason: TOO_MANY_LINKS };
        const host = options.punches === true ? parseAddress(remoteAddress)?.host : undefined;
        return { payload: Buffer.from(host ?? "") };
      },
      onLink: (link) => server?.onLink(link),
    });
  }

  get hasRelays(): boolean {
    return this.#directory.hasRelays;
  }

  get connectedRelays(): readonly ConnectedRelay[] {
    return this.#client.links;
  }

  get relayLoss(): string | undefined {
    return this.#directory.relayLoss;
  }

  addressesOf(peer: PeerId): readonly Address[] {
    return this.#directory.get(peer)?.addresses ?? [];
  }

  /** This node comes first if the peer is linked to it, and then the relays that need no new link. */
  relaysOf(peer: PeerId): readonly PeerId[] {
    const { self } = this.#directory;
    // The peer's newest entry may not have arrived yet. Most networks have few relays, so it probably uses ours.
    const named = this.#directory.get(peer)?.relays ?? self.relays ?? [];
    const others = named.filter((relay) => relay !== self.id && relay !== peer);
    // Entries sort their relays by id. Half of all pairs start from the other end, so that the lowest id does not carry
    // most circuits.
    if (Number.parseInt(self.id.slice(-1), 16) % 2 === Number.parseInt(peer.slice(-1), 16) % 2) others.reverse();
    return [
      ...(this.server?.isLinked(peer) === true ? [self.id] : []),
      ...others.filter((relay) => this.#client.isLinked(relay)),
      ...others.filter((relay) => !this.#client.isLinked(relay)),
    ];
  }

  async request(relay: PeerId, peer: PeerId, signal: AbortSignal, isEssential: boolean): Promise<Circuit> {
    if (relay !== this.#directory.selfId || this.server === undefined)
      return this.#client.request(relay, peer, signal, isEssential);
    return { relay, address: undefined, token: this.server.openCircuit(undefined, peer, isEssential) };
  }

  /** Stops dialing relays. The endpoint closes the links. */
  close(): Promise<void> {
    return this.#scope.close();
  }
}
