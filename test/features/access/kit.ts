import { Buffer } from "node:buffer";
import { TicketObjection } from "../../../src/discovery/index.ts";
import {
  defineStream,
  type Network,
  type PeerId,
  type Ticket,
  type TicketValidator,
  UniqueId,
} from "../../../src/index.ts";
import type { NodeOptions, Nodes } from "../../support/groups/nodes.ts";

export const HOUR_MS = 3_600_000;

/** An issuer of plain tickets on virtual time, with a list of revoked ones and a key server that can be away. */
export class Issuer {
  readonly revoked = new Set<string>();
  /** Tickets of a later key cannot be judged while the key server is away. */
  key = 1;
  isAway = false;
  /** The time that a validator takes. Undefined: it answers at once. */
  delayMs: number | undefined;
  issued = 0;
  evaluated = 0;
  readonly #nodes: Pick<Nodes, "world" | "sleep">;
  readonly #class = UniqueId.from("test ticket");

  constructor(nodes: Pick<Nodes, "world" | "sleep">) {
    this.#nodes = nodes;
  }

  ticket(peer: PeerId, lifeMs = HOUR_MS): Ticket {
    const endMs = this.#nodes.world.env("sim").clock.wallMs() + lifeMs;
    this.issued++;
    return {
      class: this.#class,
      data: Buffer.from(JSON.stringify({ peer, endMs, key: this.key })),
      expires: new Date(endMs),
    };
  }

  /** A validator with a separate key cache. */
  validator(): TicketValidator {
    let known = 0;
    const fetchKeys = (): void => {
      if (this.isAway) throw new TicketObjection("the key server does not answer", { isUndecided: true });
      known = this.key;
    };
    const check = (ticket: Ticket, { id }: { readonly id: PeerId }): Date => {
      this.evaluated++;
      const { peer, endMs, key } = JSON.parse(Buffer.from(ticket.data).toString());
      if (key > known) fetchKeys();
      if (peer !== id) throw new TicketObjection("its ticket is for another peer");
      if (this.revoked.has(id)) throw new TicketObjection("its ticket is revoked");
      return new Date(endMs);
    };
    return {
      class: this.#class,
      prepare: async () => fetchKeys(),
      describe: () => "a test ticket",
      validate: (ticket, peer) =>
        this.delayMs === undefined
          ? check(ticket, peer)
          : this.#nodes.sleep(this.delayMs).then(() => check(ticket, peer)),
    };
  }

  /** The options of a node that shows and requires these tickets. */
  member(lifeMs = HOUR_MS): Omit<NodeOptions, "storage"> {
    return { tickets: (self) => this.ticket(self, lifeMs), require: { ticket: this.validator() } };
  }
}

export const knows = (network: Network, other: Network): boolean => network.discovery.get(other.peerId) !== undefined;

/** Waits until each of these nodes knows exactly the others. */
export function meet(nodes: Nodes, all: readonly Network[], withinMs = 5_000): Promise<void> {
  const knowsAll = (network: Network): boolean =>
    network.status().peers === all.length - 1 && all.every((other) => other === network || knows(network, other));
  return nodes.within(
    withinMs,
    nodes.until(() => all.every(knowsAll)),
    "that all know all",
  );
}

export function countersOf(network: Network): { framesReceived: number; dials: number; linksDown: number } {
  return (network.inspect().discovery as { counters: ReturnType<typeof countersOf> }).counters;
}

export function linksWith(network: Network, other: Network): number {
  return network.inspect().links.filter((link) => Reflect.get(link, "peer") === other.peerId).length;
}

/** Sends a number every 100 ms, and keeps what the consumer gets. */
export async function ticking(
  nodes: Nodes,
  from: Network,
  to: Network,
  options: Parameters<Network["streams"]["produce"]>[1] = {},
) {
  const Ticks = defineStream<number>("ticks");
  const producer = from.streams.produce(Ticks, options);
  const consumer = to.streams.consume(Ticks);
  await nodes.within(5_000, producer.when.online(), "the stream");
  const flow = { sent: 0, received: [] as number[], isOn: true };
  void (async () => {
    for await (const value of consumer) flow.received.push(value);
  })().catch(() => {});
  const sending = (async () => {
    for (; flow.isOn; await nodes.sleep(100)) producer.trySend(flow.sent++);
  })();
  return {
    received: flow.received,
    /** Stops, and returns the number of values that never arrived. */
    async lost(): Promise<number> {
      flow.isOn = false;
      await sending;
      await nodes.sleep(100);
      return flow.sent - flow.received.length;
    },
  };
}
