import { isError, Scope } from "../../env/index.ts";
import { type DatagramSocket, type HostAndPort, type HostInterface, isInSubnet } from "../../transport/index.ts";
import type { SearchOptions } from "../types.ts";
import { decodePacket, encodeQuery, isSameName } from "./packets.ts";
import type { Instance, ServiceRecords } from "./records.ts";
import { GROUP, nowMs, Responder, spreadMs } from "./responder.ts";

/** A new socket announces and asks several times, because multicast loses packets. It is settled after the last round. */
const START = { rounds: 3, gapMs: 1_000 };
/** With this many known nodes, one lost packet no longer matters, and each query causes many responses. */
export const MANY_NODES = 8;
/** A later query waits this long after any node's last one, for each known node. So all nodes together send about one response per second. */
const QUERY_GAP_MS = { perNode: 1_000, max: 100_000 };

interface InterfaceSearchInit extends Pick<SearchOptions, "env" | "logger" | "datagrams" | "onBug" | "onChange"> {
  readonly via: HostInterface;
  readonly service: ServiceRecords;
  /** Undefined if the search only reads. */
  readonly own: Instance | undefined;
  foundCount(): number;
  onInstance(instance: Instance): void;
}

/** The socket of one interface. A single socket would use only the interface of the default route, if the host has one. */
export class InterfaceSearch {
  readonly #init: InterfaceSearchInit;
  readonly #scope: Scope;
  readonly #responder: Responder | undefined;
  #socket: DatagramSocket | undefined;
  #isOpening = false;
  /** When this or another node last asked for all nodes. Responses are multicast, so one query serves all. */
  #askedMs = Number.NEGATIVE_INFINITY;
  isSettled = false;
  /** Why the socket could not be opened. */
  failure: string | undefined;

  constructor(init: InterfaceSearchInit) {
    const { env, onBug, own, service } = init;
    this.#init = init;
    this.#scope = new Scope(env, onBug);
    const send = (bytes: Uint8Array, to: HostAndPort): void => this.#socket?.send(bytes, to);
    this.#responder = own && new Responder({ env, scope: this.#scope, records: service.recordsOf(own), send });
  }

  /** Opens the socket, unless it is open already. */
  open(): void {
    if (this.#socket !== undefined || this.#isOpening) return;
    const { env, datagrams, via, logger, onBug, onChange } = this.#init;
    const onPacket = (bytes: Uint8Array, from: HostAndPort): void => {
      try {
        if (!this.#scope.isClosed) this.#onPacket(bytes, from);
      } catch (cause) {
        onBug(cause);
      }
    };
    this.#isOpening = true;
    this.#scope.spawn(async () => {
      const before = this.failure;
      try {
        this.#socket = await datagrams.open({ multicast: { group: GROUP, via: via.address }, onPacket });
        this.failure = undefined;
        this.#scope.after(spreadMs(env), () => this.#startRound(0));
      } catch (cause) {
        this.failure = isError(cause) ? cause.message : "unknown error";
      }
      this.#isOpening = false;
      if (this.failure === before || this.#scope.isClosed) return;
      if (this.failure !== undefined)
        logger.debug({ address: via.address, problem: this.failure }, "mdns cannot use an interface");
      onChange();
    });
  }

  look(): void {
    const { env, foundCount } = this.#init;
    const gapMs = Math.min(QUERY_GAP_MS.max, (1 + foundCount()) * QUERY_GAP_MS.perNode);
    if (this.isSettled && nowMs(env) - this.#askedMs >= gapMs) this.#ask();
  }

  async close(): Promise<void> {
    this.#responder?.sayGoodbye();
    await this.#scope.close();
    await this.#socket?.close();
  }

  /** Each round starts the timer of the next, so a process that was blocked for seconds still gives others time to respond. */
  #startRound(round: number): void {
    const { foundCount, onChange } = this.#init;
    if (round === START.rounds) {
      this.isSettled = true;
      return onChange();
    }
    this.#responder?.announce(0);
    if (round === 0 || foundCount() < MANY_NODES) this.#ask();
    this.#scope.after(START.gapMs, () => this.#startRound(round + 1));
  }

  #ask(): void {
    this.#askedMs = nowMs(this.#init.env);
    this.#socket?.send(encodeQuery(this.#init.service.question), GROUP);
  }

  #onPacket(bytes: Uint8Array, from: HostAndPort): void {
    const { env, via, service, onInstance } = this.#init;
    // Drops packets from beyond the link (RFC 6762, section 11), and those of other interfaces, which Linux passes to every socket.
    const packet = isInSubnet(from.host, via) ? decodePacket(bytes) : undefined;
    if (packet === undefined) return;
    if (!packet.isResponse) this.#responder?.onQuery(packet, from);
    if (from.port !== GROUP.port) return;
    if (packet.isResponse) {
      this.#responder?.onResponse(packet);
      for (const instance of service.instancesIn(packet.records))
        if (isInSubnet(instance.host, via)) onInstance(instance);
    } else if (packet.records.length === 0) {
      // A query with known answers does not replace ours, because those nodes do not respond to it.
      const isOurs = packet.questions.some(
        ({ type, name }) => type === "PTR" && isSameName(name, service.question.name),
      );
      if (isOurs) this.#askedMs = nowMs(env);
    }
  }
}
