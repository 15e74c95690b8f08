import { isError, Scope } from "../../env/index.ts";
import {
  type DatagramSocket,
  type HostAndPort,
  type HostInterface,
  isInSubnet,
  isLoopback,
} from "../../transport/index.ts";
import type { SearchOptions } from "../types.ts";
import { decodePacket, encodeQuery, isSameName } from "./packets.ts";
import { type Instance, type ServiceRecords, TTL_SECONDS } from "./records.ts";
import { GROUP, Responder, spreadMs } from "./responder.ts";

/**
 * Multicast loses packets, so a new socket announces this often, and a search is settled after this many unanswered
 * queries in a row.
 */
const START = { rounds: 3, gapMs: 1_000 };
/** With this many known nodes, one lost packet no longer matters, and each query causes many responses. */
export const MANY_NODES = 8;
/**
 * A later query waits this long after any node's last one, for each known node. So all nodes together send about one
 * response per second.
 */
const QUERY_GAP_MS = { perNode: 1_000, max: 100_000 };
/**
 * The gap between two queries doubles (RFC 6762, section 5.2). It stops well below the hour that the RFC suggests,
 * because only a query ends a partition, and records last two minutes.
 */
const BACKOFF_MAX_MS = 64_000;
/**
 * For this long after its start, a node that hears others does not back off, because it may be waiting for them to
 * stop.
 */
const EAGER_MS = 60_000;
const FOLLOW_UPS_MAX = 8;

interface InterfaceSearchInit extends Pick<SearchOptions, "env" | "logger" | "datagrams" | "onBug" | "onChange"> {
  readonly via: HostInterface;
  readonly service: ServiceRecords;
  /** Undefined if the search only reads. */
  readonly own: Instance | undefined;
  foundCount(): number;
  /** Whether the address is in the subnet of any interface of this host. */
  isInAnySubnet(host: string): boolean;
  isOwnAddress(host: string): boolean;
  onInstance(instance: Instance): void;
}

/** One query, and the wait for responses. */
interface Round {
  /** The system has looped the query back, so the socket sends and receives. */
  hasReturned: boolean;
  isAnswered: boolean;
  followUps: number;
  error: string | undefined;
}

/**
 * The socket of one interface. A single socket would use only the interface of the default route, if the host has one.
 */
export class InterfaceSearch {
  readonly #init: InterfaceSearchInit;
  readonly #scope: Scope;
  readonly #responder: Responder | undefined;
  readonly #eagerUntilMs: number;
  #socket: DatagramSocket | undefined;
  /** When this or another node last asked for all nodes. Responses are multicast, so one query serves all. */
  #askedMs = Number.NEGATIVE_INFINITY;
  /** When another node was last heard. */
  #heardMs = Number.NEGATIVE_INFINITY;
  /** When this node last asked, and the least time until it asks again. */
  #sentMs = Number.NEGATIVE_INFINITY;
  #backoffMs = 0;
  #round: Round | undefined;
  /** Rounds are running or planned. */
  #isAsking = false;
  #announcementsLeft = 0;
  /** Rounds in a row in which the socket worked and no other node was heard. */
  #quietRounds = 0;
  /** Rounds in a row whose query did not return. */
  #lostRounds = 0;
  /** Why the socket does not work, and what to do about it. It stays until a query returns. */
  failure: string | undefined;

  constructor(init: InterfaceSearchInit) {
    const { env, onBug, own, service } = init;
    this.#init = init;
    this.#eagerUntilMs = env.clock.monotonicMs() + EAGER_MS;
    this.#scope = new Scope(env, onBug);
    const send = (bytes: Uint8Array, to: HostAndPort): void => this.#socket?.send(bytes, to);
    this.#responder = own && new Responder({ env, scope: this.#scope, records: service.recordsOf(own), send });
  }

  get via(): HostInterface {
    return this.#init.via;
  }

  get isSettled(): boolean {
    return this.#quietRounds >= START.rounds;
  }

  /**
   * Many tunnels and bridges cannot multicast. That is no problem, unless a node has been heard there. A reader uses
   * whatever works.
   */
  get isIgnored(): boolean {
    const { env, via, own } = this.#init;
    if (this.failure === undefined) return false;
    if (own === undefined) return true;
    const isLan = via.isVirtual !== true && !isLoopback(via.address);
    return !isLan && env.clock.monotonicMs() - this.#heardMs >= TTL_SECONDS * 1_000;
  }

  /**
   * Opens the socket, or replaces one that does not work. A socket stays bound to an interface that was removed and
   * created again.
   */
  open(): void {
    if (this.#isAsking || (this.#socket !== undefined && this.failure === undefined)) return;
    const { env, datagrams, via, onBug } = this.#init;
    const onPacket = (bytes: Uint8Array, from: HostAndPort): void => {
      try {
        if (!this.#scope.isClosed) this.#onPacket(bytes, from);
      } catch (cause) {
        onBug(cause);
      }
    };
    this.#isAsking = true;
    this.#scope.spawn(async () => {
      const broken = this.#socket;
      this.#socket = undefined;
      if (broken !== undefined) await broken.close();
      try {
        this.#socket = await datagrams.open({ multicast: { group: GROUP, via: via.address }, onPacket });
        this.#announcementsLeft = START.rounds;
        this.#lostRounds = 0;
        this.#backoffMs = 0;
        this.#scheduleQuery(spreadMs(env));
      } catch (cause) {
        const reason = isError(cause) ? cause.message : "unknown error";
        this.#markInterfaceFailed(
          `no multicast socket can be opened on UDP port 5353 (${reason}): let this process share that port`,
        );
      }
    });
  }

  look(): void {
    const { env, foundCount } = this.#init;
    if (this.#isAsking || this.failure !== undefined) return;
    const isEager = !this.isSettled && env.clock.monotonicMs() < this.#eagerUntilMs;
    if (!isEager && env.clock.monotonicMs() - this.#sentMs < this.#backoffMs) return;
    const gapMs = Math.min(QUERY_GAP_MS.max, (1 + foundCount()) * QUERY_GAP_MS.perNode);
    // Somebody else's query replaces ours only while nodes respond, because only our own rounds can settle the search.
    if (env.clock.monotonicMs() - Math.min(this.#askedMs, this.#heardMs) >= gapMs) this.#sendQuery();
  }

  async close(): Promise<void> {
    this.#responder?.sayGoodbye();
    await this.#scope.close();
    await this.#socket?.close();
  }

  #scheduleQuery(delayMs: number): void {
    this.#isAsking = true;
    this.#scope.after(delayMs, () => this.#sendQuery());
  }

  /**
   * Each round starts the timer of the next, so a process that was blocked for seconds still gives others time to
   * respond.
   */
  #sendQuery(): void {
    const round: Round = { hasReturned: false, isAnswered: false, followUps: 0, error: undefined };
    this.#round = round;
    this.#isAsking = true;
    this.#askedMs = this.#init.env.clock.monotonicMs();
    this.#backoffMs =
      this.#backoffMs === 0 ? START.gapMs : Math.min(BACKOFF_MAX_MS, 2 * (this.#askedMs - this.#sentMs));
    this.#sentMs = this.#askedMs;
    if (this.#announcementsLeft > 0) {
      this.#announcementsLeft -= 1;
      this.#responder?.announce(0);
    }
    this.#socket?.send(encodeQuery(this.#init.service.question), GROUP, ({ message }) => {
      round.error = message;
    });
    // After two quiet rounds no responder is held back by its rate limit.
    const waitMs = this.#quietRounds === START.rounds - 1 ? START.gapMs / 2 : START.gapMs;
    this.#scope.after(waitMs, () => this.#endRound(round));
  }

  /** Asks until the search is settled. While nodes respond, the next `look` is soon enough. */
  #endRound({ hasReturned, isAnswered, error }: Round): void {
    const { foundCount, onChange } = this.#init;
    this.#isAsking = false;
    if (!hasReturned || error !== undefined) return this.#onQueryLost(error);
    const [wasSettled, hadFailed] = [this.isSettled, this.failure !== undefined];
    this.failure = undefined;
    this.#lostRounds = 0;
    if (!isAnswered) this.#quietRounds += 1;
    // The nodes that responded have stopped, so a new series of queries checks that they are gone.
    if (this.#quietRounds === 1) this.#backoffMs = START.gapMs;
    if (foundCount() >= MANY_NODES) this.#announcementsLeft = 0;
    const isStarting = this.#announcementsLeft > 0;
    if (!this.isSettled && (!isAnswered || isStarting))
      this.#scheduleQuery(this.#backoffMs > START.gapMs ? START.gapMs : 0);
    if (hadFailed || this.isSettled !== wasSettled) onChange();
  }

  #onQueryLost(error: string | undefined): void {
    // A process that was blocked runs its timers before it reads packets, so one missing query proves nothing.
    if (error === undefined && ++this.#lostRounds < 2) return this.#sendQuery();
    const hasWorked = this.failure === undefined;
    const reason = error ?? "its own packets do not come back";
    this.#markInterfaceFailed(
      `multicast does not work on ${this.#init.via.address} (${reason}): allow UDP port 5353 in the firewall and local network access on macOS, or set \`listen\` to the address of another interface`,
    );
    // Further attempts wait for `refresh`.
    if (hasWorked) this.open();
  }

  #markInterfaceFailed(failure: string): void {
    const { via, logger, onChange } = this.#init;
    this.#isAsking = false;
    this.#quietRounds = 0;
    if (failure === this.failure || this.#scope.isClosed) return;
    this.failure = failure;
    logger.debug({ address: via.address, problem: failure }, "mdns cannot use an interface");
    onChange();
  }

  #onPacket(bytes: Uint8Array, from: HostAndPort): void {
    const { env, via, service, own, isInAnySubnet, isOwnAddress } = this.#init;
    const isNear = isInSubnet(from.host, via);
    // Linux passes the packets of other interfaces to every socket. A sender in none of our subnets may be on a
    // point-to-point link. Such a sender gets no unicast response, because it may also be beyond the link (RFC 6762,
    // section 11).
    if (!isNear && (from.port !== GROUP.port || isLoopback(via.address) || isInAnySubnet(from.host))) return;
    const packet = decodePacket(bytes);
    if (packet === undefined) return;
    if (!packet.isResponse) this.#responder?.onQuery(packet, from);
    if (from.port !== GROUP.port) return;
    if (packet.isResponse) {
      this.#responder?.onResponse(packet);
      for (const instance of service.instancesIn(packet.records)) {
        // A reflector repeats announcements from other subnets.
        const isPlausible = isNear
          ? isLoopback(instance.host) === isLoopback(via.address)
          : instance.host === from.host;
        if (isPlausible && instance.id !== own?.id) this.#onInstanceSeen(instance);
      }
      for (const question of isNear ? service.followUpsTo(packet.records) : [])
        if (this.#round !== undefined && this.#round.followUps++ < FOLLOW_UPS_MAX)
          this.#socket?.send(encodeQuery(question), GROUP);
    } else if (isNear && packet.records.length === 0) {
      // A query with known answers does not replace ours, because those nodes do not respond to it.
      const isOurs = packet.questions.some(
        ({ type, name }) => type === "PTR" && isSameName(name, service.question.name),
      );
      if (isOurs) this.#askedMs = env.clock.monotonicMs();
      // Masquerading replaces the sender with the interface's first address.
      if (isOurs && isOwnAddress(from.host) && this.#round !== undefined) this.#round.hasReturned = true;
    }
  }

  /** A node that is heard is alive, even if it cannot be dialed. */
  #onInstanceSeen(instance: Instance): void {
    const { env, onInstance, onChange } = this.#init;
    const wasSettled = this.isSettled || this.isIgnored;
    this.#heardMs = env.clock.monotonicMs();
    // A reader forms no group, so its search ends after the first rounds.
    if (this.#init.own === undefined) return onInstance(instance);
    this.#quietRounds = 0;
    if (this.#round !== undefined) this.#round.isAnswered = true;
    onInstance(instance);
    if (!wasSettled) return;
    this.#backoffMs = 0;
    if (!this.#isAsking && this.failure === undefined) this.#scheduleQuery(START.gapMs);
    onChange();
  }
}
