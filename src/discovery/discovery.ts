import {
  allowUnhandled,
  badOption,
  bindContext,
  bindMethods,
  checkOptionsIfAny,
  DEADLINE,
  type Deadline,
  type Env,
  LIMITS,
  limitWait,
  mosaikError,
  type OneOrMore,
  requireCalls,
  type Subscription,
  SubscriptionQueue,
  type Wait,
  whenAborted,
  withAnySignal,
} from "../env/index.ts";
import type { PeerId } from "../identity/index.ts";
import { DialError } from "../transport/index.ts";
import type { DirectoryChange, LocalContent, LocalEntry } from "./catalog/index.ts";
import { describeFailure } from "./dialling/index.ts";
import type { DiscoveryDriver } from "./driver.ts";
import {
  type Advertisement,
  asList,
  type BootstrapAddress,
  checkAdvertisement,
  checkAttributes,
  checkPeerRule,
  checkTags,
  fits,
  type Peer,
  type PeerRule,
  parseAddresses,
} from "./options/index.ts";
import type { Directory } from "./peer-directory.ts";

/** A rule, and how many peers must match it. */
export type PeerCount = PeerRule & {
  /** How many peers must match. Default: one. */
  readonly minimumOf?: number | undefined;
};

/**
 * A change to a peer that matches the rule. `reset` means that the reader was too slow and missed events; call
 * `peers()` again.
 *
 * `changed` covers addresses, tags, attributes and `rttMs`, but not what the peer runs. To follow that, use
 * `Peer.produces`, `serves` or `hasJoined` in the rule's `where`, which emits `joined` and `left`.
 */
export type PeerEvent = Readonly<{ type: "joined" | "changed" | "left"; peer: Peer }> | Readonly<{ type: "reset" }>;

/** Finds the peers in the network, and advertises this node's tags and attributes to them. */
export interface Discovery {
  /** This node, as others see it. */
  readonly self: Peer;
  /**
   * Returns the peer with this id, or `undefined` if this node has not discovered it. The peer may be this node, or
   * exceed the network's `maxRttMs`.
   */
  get(id: PeerId): Peer | undefined;
  /**
   * Returns the peers that match the rule, sorted by id and without this node. It knows only those that this node has
   * discovered so far, so await `when.found` at startup. `maxRttMs` matches only peers whose round-trip time is already
   * known: `events` and `when.found` measure it.
   */
  peers(rule?: PeerRule): Peer[];
  /**
   * Emits an event whenever a peer starts or stops matching the rule, or changes. Up to 1,024 events are buffered for a
   * slow reader; beyond that, one `reset` replaces them. Iteration ends when the network closes. It rejects with the
   * signal's reason on abort, and with the error if `where` throws.
   */
  events(rule?: PeerRule & Wait): Subscription<PeerEvent>;
  /**
   * Changes the tags and attributes of this node. All changes of one call reach other nodes together.
   *
   * @throws `bad-option`, `closed`, or `too-large` if everything that this node advertises exceeds 16 KiB. Nothing
   *   changes in that case
   */
  advertise(change: Advertisement): void;
  /**
   * Looks for peers at more addresses, as `host:port` or `<peer-id>@host:port`. Resolves once the peer at each address
   * is known, so that `get` returns it.
   *
   * @throws `dial-failed`, with the first address that did not answer, or whose catalog entry did not arrive
   * @throws `bad-option`, `closed`
   */
  dial(addresses: OneOrMore<string>, options?: Deadline): Promise<void>;
  /** Waits for peers. */
  readonly when: {
    /**
     * Resolves with the peers that match the rule, once there are at least `minimumOf` of them. Waits forever without
     * `timeoutMs`.
     *
     * @throws `closed`
     */
    found(rule?: PeerCount & Deadline): Promise<Peer[]>;
  };
}

/** Implements `network.discovery` over the directory and the driver. */
export class PublicDiscovery implements Discovery {
  readonly #env: Env;
  readonly #local: LocalEntry;
  readonly #driver: DiscoveryDriver;
  readonly #directory: Directory;
  readonly #subscriptions = new Set<SubscriptionQueue<PeerEvent>>();

  constructor(init: { env: Env; local: LocalEntry; driver: DiscoveryDriver; directory: Directory }) {
    this.#env = init.env;
    this.#local = init.local;
    this.#driver = init.driver;
    this.#directory = init.directory;
    bindMethods(this);
  }

  get self(): Peer {
    return this.#directory.peerOf(this.#local.entry);
  }

  get(id: PeerId): Peer | undefined {
    return this.#directory.peer(id);
  }

  peers(rule: PeerRule = {}): Peer[] {
    checkPeerRule(rule, []);
    return this.#matchingPeers(rule);
  }

  events(options: PeerRule & Wait = {}): Subscription<PeerEvent> {
    checkPeerRule(options, ["signal"]);
    const fitting = new Map(this.#matchingPeers(options).map((peer) => [peer.id, peer]));
    const release = this.#startMeasuringRoundTrips(options);
    const eventOf = bindContext((change: DirectoryChange) => this.#peerEventOf(change, fitting, options));
    const unsubscribe = this.#directory.onChange((change) => {
      try {
        const event = eventOf(change);
        if (event !== undefined) queue.push(event);
      } catch (reason) {
        // The user's `where` threw. The error belongs to the reader of the events.
        queue.end({ reason });
      }
    });
    const queue = new SubscriptionQueue<PeerEvent>({
      itemsMax: LIMITS.subscriptionItemsMax,
      reset: () => ({ type: "reset" }),
      signal: options.signal,
      onEnd: (ended) => {
        unsubscribe();
        release();
        this.#subscriptions.delete(ended);
      },
    });
    if (this.#driver.isClosed) queue.end();
    if (!queue.isEnded) this.#subscriptions.add(queue);
    return queue;
  }

  advertise(change: Advertisement): void {
    this.#requireOpen();
    checkAdvertisement(change);
    const { entry } = this.#local;
    const removed = new Set(checkTags(change.removeTags, "removeTags"));
    const added = checkTags(change.addTags, "addTags");
    const tags = [...entry.tags.filter((tag) => !removed.has(tag)), ...added];
    const content: Partial<LocalContent> = {
      tags: checkTags(tags, "addTags"),
      attributes: checkAttributes({ ...entry.attributes, ...change.attributes }),
    };
    this.#driver.changeLocal(content);
  }

  dial(addresses: OneOrMore<string>, options: Deadline = {}): Promise<void> {
    return allowUnhandled(this.#dialAddresses(addresses, options), options.signal);
  }

  async #dialAddresses(addresses: OneOrMore<string>, options: Deadline): Promise<void> {
    this.#requireOpen();
    checkOptionsIfAny(options, DEADLINE);
    const targets = parseAddresses(addresses, "addresses");
    // The text is empty, for example from an empty environment variable. Resolving would look as if a peer had
    // answered.
    if (targets.length === 0 && !Array.isArray(addresses)) throw badOption("addresses", "has no address");
    await limitWait(this.#env, { method: "discovery.dial" }, options, (signal) =>
      withAnySignal([signal, this.#driver.signal], (either) => this.#dialAll(targets, { signal }, either)),
    );
  }

  async #dialAll(targets: readonly BootstrapAddress[], options: Wait, signal: AbortSignal): Promise<void> {
    await Promise.all(
      targets.map(({ text, address }) =>
        this.#driver
          .dial(address, signal)
          .then((link) => {
            this.#driver.adopt(link);
            return this.#driver.whenKnown(link.remoteId, signal);
          })
          .catch((cause: unknown) => {
            if (options.signal?.aborted === true) throw options.signal.reason;
            this.#requireOpen();
            if (cause instanceof DialError && cause.failure === "self") return;
            throw mosaikError("dial-failed", `${text} is unreachable: ${describeFailure(cause)}`, {
              details: { address: text },
            });
          }),
      ),
    );
  }

  readonly when = requireCalls({
    found: (rule: PeerCount & Deadline = {}): Promise<Peer[]> => allowUnhandled(this.#find(rule), rule.signal),
  });

  /** Ends all subscriptions. The driver's signal ends the other waits. */
  close(): void {
    for (const queue of [...this.#subscriptions]) queue.end();
  }

  #matchingPeers(rule: PeerRule): Peer[] {
    return this.#directory.peers().filter((peer) => this.#matchesRule(peer, rule));
  }

  #matchesRule(peer: Peer, rule: PeerRule): boolean {
    return !this.#directory.isTooFar(peer.id) && fits(peer, rule);
  }

  async #find(rule: PeerCount & Deadline): Promise<Peer[]> {
    checkPeerRule(rule, [...DEADLINE, "minimumOf"]);
    return limitWait(this.#env, { method: "discovery.when.found" }, rule, (signal) => this.#waitForPeers(rule, signal));
  }

  #waitForPeers(rule: PeerCount, signal: AbortSignal | undefined): Promise<Peer[]> {
    const { minimumOf = 1 } = rule;
    return new Promise((resolve, reject) => {
      const found = this.#matchingPeers(rule);
      if (this.#driver.isClosed) return reject(closed());
      if (signal?.aborted === true) return reject(signal.reason);
      if (found.length >= minimumOf) return resolve(found);
      const release = this.#startMeasuringRoundTrips(rule);
      const settle = (action: () => void): void => {
        unsubscribe();
        release();
        endListening();
        endListeningToClose();
        action();
      };
      const matchingPeers = bindContext(() => this.#matchingPeers(rule));
      const fitting = new Set(found.map(({ id }) => id));
      const unsubscribe = this.#directory.onChange(({ entry: { id } }) => {
        try {
          // `where` may depend on more than the peer that changed, so it is called for all peers each time.
          if (rule.where === undefined) {
            const peer = this.#directory.peer(id);
            if (peer !== undefined && this.#matchesRule(peer, rule)) fitting.add(id);
            else fitting.delete(id);
            if (fitting.size < minimumOf) return;
          }
          const now = matchingPeers();
          if (now.length >= minimumOf) settle(() => resolve(now));
        } catch (reason) {
          settle(() => reject(reason));
        }
      });
      const endListening = whenAborted(signal, (reason) => settle(() => reject(reason)));
      const endListeningToClose = whenAborted(this.#driver.signal, () => settle(() => reject(closed())));
    });
  }

  /** @param fitting - the peers that the reader knows to match the rule. This method updates it. */
  #peerEventOf({ type, entry }: DirectoryChange, fitting: Map<PeerId, Peer>, rule: PeerRule): PeerEvent | undefined {
    const before = fitting.get(entry.id);
    const peer = type === "left" ? undefined : this.#directory.peer(entry.id);
    if (peer !== undefined && this.#matchesRule(peer, rule)) {
      fitting.set(entry.id, peer);
      if (before === undefined) return { type: "joined", peer };
      // Users are not notified of a new version with the same content.
      return isSamePeer(before, peer) ? undefined : { type: "changed", peer };
    }
    if (before === undefined) return undefined;
    fitting.delete(entry.id);
    return { type: "left", peer: peer ?? before };
  }

  /** Measures the peers with the tags of the rule, if it has `maxRttMs`. The returned function stops measuring. */
  #startMeasuringRoundTrips({ maxRttMs, tags }: PeerRule): () => void {
    if (maxRttMs === undefined || this.#driver.isClosed) return () => {};
    const wanted = asList(tags);
    return this.#directory.measure((entry) => wanted.every((tag) => entry.tags.includes(tag)));
  }

  #requireOpen(): void {
    if (this.#driver.isClosed) throw closed();
  }
}

function isSamePeer(a: Peer, b: Peer): boolean {
  const textOf = (peer: Peer): string =>
    JSON.stringify([peer.addresses, [...peer.tags], Object.entries(peer.attributes), peer.rttMs ?? null]);
  return textOf(a) === textOf(b);
}

const closed = (): Error => mosaikError("closed", "discovery is closed");
