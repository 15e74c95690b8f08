import type { Scope } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import { DialError, parseAddress } from "../../transport/index.ts";
import type { Link } from "../../wire/index.ts";
import { FRAME, GOSSIP_FRAMES } from "../gossip/index.ts";

/** The time between two dials, for all askers together. */
const EACH_MS = 1_000;
/** The number of addresses that are dialled for one requester while no other one waits. */
const ADDRESSES_MAX = 8;
/** The same while others wait. So a requester delays them for 2 s at most. */
const ADDRESSES_IN_TURN = 2;
/**
 * The result for each address is decided after this time, which is longer than a dial may take, so timing does not
 * reveal what is at the address.
 */
const EVALUATED_MS = 3_500;
/** The number of dials that may be in flight. */
const IN_FLIGHT_MAX = 8;
/** The number of neighbours that are queued or cooling down. Requests from any others get no answer. */
const PEERS_MAX = 64;
/** The cooldown after a neighbour is served. Its requests are ignored during that time. */
const REST_MS = 5_000;
/** A busy peer resets a connection once or twice. After more times in a row, another program must be at the address. */
const BROKEN_OFF_MAX = 2;
const COUNTS_MAX = 256;

export interface DialBackServerInit {
  readonly scope: Scope;
  /** The addresses in the peer's signed entry. */
  readonly addressesOf: (id: PeerId) => readonly string[];
  readonly provesIdAt: (id: PeerId, address: string) => Promise<boolean | undefined>;
}

/** The state of one request. */
interface DialBackRequest {
  readonly link: Link;
  readonly result: Map<string, boolean>;
  /** The number of addresses that have no result yet, plus one until all are being dialled. The answer is sent at 0. */
  left: number;
}

/**
 * Dials neighbours that ask for it, and reports which of their addresses are reachable.
 *
 * Only addresses in the neighbour's signed entry are dialled. A malicious peer can sign the address of another host, to
 * scan the ports of that host through this node. So the answer is "not reached" both for a closed port and for another
 * program.
 *
 * For the same reason, this node dials slowly, and its answer takes equally long for a closed port, an unresponsive one
 * and a different service.
 */
export class DialBackServer {
  readonly #init: DialBackServerInit;
  readonly #peers = new Set<PeerId>();
  readonly #waiting: { readonly link: Link; readonly addresses: readonly string[] }[] = [];
  /** By peer and address: how many times in a row a connection was accepted and reset. */
  readonly #brokenOff = new Map<string, number>();
  #inFlight = 0;
  #isServing = false;

  constructor(init: DialBackServerInit) {
    this.#init = init;
  }

  /** Queues the request of a neighbour to be dialled at these addresses. */
  onRequest(link: Link, addresses: readonly string[]): void {
    if (this.#peers.has(link.remoteId) || this.#peers.size >= PEERS_MAX) return;
    this.#peers.add(link.remoteId);
    this.#waiting.push({ link, addresses });
    if (this.#isServing) return;
    this.#isServing = true;
    this.#init.scope.spawn(() => this.#startWaitingDialBacks());
  }

  async #startWaitingDialBacks(): Promise<void> {
    const { scope, addressesOf } = this.#init;
    for (let next = this.#waiting.shift(); next !== undefined; next = this.#waiting.shift()) {
      const { link } = next;
      const reported = addressesOf(link.remoteId);
      const addresses = [...new Set(next.addresses.filter((each) => reported.includes(each)))].slice(0, ADDRESSES_MAX);
      const turn: DialBackRequest = { link, result: new Map(), left: 1 };
      for (const [i, address] of addresses.entries()) {
        if (i >= ADDRESSES_IN_TURN && this.#waiting.length > 0) break;
        turn.left += 1;
        scope.spawn(() => this.#dialUnlessBusy(turn, address));
        await scope.sleep(EACH_MS);
      }
      this.#replyIfAllDialled(turn);
      scope.after(REST_MS, () => this.#peers.delete(link.remoteId));
    }
    this.#isServing = false;
  }

  async #dialUnlessBusy(turn: DialBackRequest, address: string): Promise<void> {
    const { link, result } = turn;
    if (this.#inFlight < IN_FLIGHT_MAX) {
      this.#inFlight += 1;
      const [isReached] = await Promise.all([this.#dialBack(link, address), this.#init.scope.sleep(EVALUATED_MS)]);
      this.#inFlight -= 1;
      if (isReached !== undefined) result.set(address, isReached);
    }
    this.#replyIfAllDialled(turn);
  }

  #replyIfAllDialled(turn: DialBackRequest): void {
    const { link, result } = turn;
    turn.left -= 1;
    if (turn.left === 0 && result.size > 0 && link.isOpen) {
      link.send(FRAME.dialBackResult, GOSSIP_FRAMES.dialBackResult.encode(result));
    }
  }

  /** @returns undefined if the peer may be there, but busy */
  async #dialBack({ remoteId: id, remoteAddress }: Link, address: string): Promise<boolean | undefined> {
    const isReached = await this.#init.provesIdAt(id, address).catch((cause: unknown) => {
      // This node is shutting down.
      if (cause instanceof DialError) return undefined;
      throw cause;
    });
    const key = `${id} ${address}`;
    const brokenOff = (this.#brokenOff.get(key) ?? 0) + 1;
    this.#brokenOff.delete(key);
    if (isReached !== undefined) return isReached;
    // The requester may learn that a port is open only on the host that it connects from, where it already knows.
    if (parseAddress(address)?.host !== parseAddress(remoteAddress)?.host) return false;
    this.#brokenOff.set(key, brokenOff);
    if (this.#brokenOff.size > COUNTS_MAX) this.#brokenOff.delete(this.#brokenOff.keys().next().value as string);
    return brokenOff > BROKEN_OFF_MAX ? false : undefined;
  }
}
