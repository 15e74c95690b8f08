import { Identity } from "../../../../../src/identity/index.ts";
import type { SimulatedNode } from "../../../../../src/sim/simulation.ts";
import { STREAM_PROTOCOL } from "../../../../../src/streams/index.ts";
import type { Connection, Transport } from "../../../../../src/transport/index.ts";
import { acceptLink, DecodeError, HandshakeError } from "../../../../../src/wire/index.ts";
import { RunViolation } from "../../../invariants/index.ts";
import { linkByHand } from "../by-hand.ts";
import type { ProducerRecord } from "../checker.ts";
import type { ParcelStream } from "../plan.ts";
import { type StreamRunContext, streamIdOf } from "../stage.ts";
import { ReleasedConsumer } from "./consumer.ts";
import { ReleasedProducer } from "./producer.ts";
import { readOpening } from "./words.ts";

const ADDRESS = "10.9.8.8:2";

/** A peer with a consumer and a producer for each stream. Faults of wires affect it, faults of nodes do not. */
export class ReleasedPeer {
  readonly node: SimulatedNode;
  readonly producers: readonly ReleasedProducer[];
  readonly #stage: StreamRunContext;
  readonly #transport: Transport;
  readonly #consumers: ReadonlyMap<ParcelStream, ReleasedConsumer>;

  static async join(stage: StreamRunContext): Promise<ReleasedPeer> {
    // The lowest weight: no consumer prefers this producer to another one.
    const options = { advertise: ADDRESS, attributes: { weight: "0" } };
    const peer = new ReleasedPeer(stage, await stage.simulation.addNode("released", options));
    stage.simulation.dns.divert(peer.node.address, STREAM_PROTOCOL, ADDRESS);
    await peer.#transport.listen([STREAM_PROTOCOL], (connection) => peer.#answer(connection));
    for (const { definition } of stage.plan.streams) peer.node.network.streams.produce(definition);
    for (const producer of peer.producers) peer.#watch(producer.run());
    return peer;
  }

  private constructor(stage: StreamRunContext, node: SimulatedNode) {
    this.#stage = stage;
    this.node = node;
    const { simulation, plan } = stage;
    const env = simulation.world.env(`${node.name} by hand`);
    const identity = Identity.fromSeed(node.disk.identitySeed);
    this.#transport = simulation.wire.transport({ env, identity, address: ADDRESS });
    this.producers = plan.streams.map((stream) => new ReleasedProducer(stage, node, stream));
    const newConsumer = (stream: ParcelStream): ReleasedConsumer =>
      new ReleasedConsumer({ stage, node, stream, transport: this.#transport });
    this.#consumers = new Map(plan.streams.map((stream) => [stream, newConsumer(stream)]));
  }

  /** Consumes from this producer until the run ends. */
  listen(stream: ParcelStream, producer: SimulatedNode): void {
    this.#watch((this.#consumers.get(stream) as ReleasedConsumer).listen(producer));
  }

  /** The last place that came from this producer. Undefined for this peer's own producer, to which it does not listen. */
  heard(stream: ParcelStream, { life, from }: ProducerRecord): number | undefined {
    if (from === this.node.peerId) return undefined;
    return this.#consumers.get(stream)?.record.last.get(life)?.place ?? 0;
  }

  close(): Promise<void> {
    return this.#transport.close();
  }

  #answer(connection: Connection): void {
    this.#watch(this.#admit(connection));
  }

  async #admit(connection: Connection): Promise<void> {
    const accept = (): { readonly payload: Uint8Array } => ({ payload: new Uint8Array(0) });
    const link = await acceptLink(connection, { ...linkByHand(this.#stage.simulation, this.node), accept });
    const { stream, criteria } = readOpening(link.remotePayload);
    const producer = this.producers.find(
      ({ stream: { definition } }) => streamIdOf(this.node, definition.name) === stream,
    );
    producer?.admit(link, criteria);
  }

  /** Reports errors of a task. Bytes that 0.1.0 does not read are a violation. A handshake may fail. */
  #watch(task: Promise<void>): void {
    task.catch((cause: unknown) => {
      if (cause instanceof HandshakeError) return;
      const problem = cause instanceof DecodeError ? `Version 0.1.0 does not read this: ${cause.message}` : undefined;
      this.#stage.simulation.world.fail(
        problem === undefined ? cause : new RunViolation("stream-released", problem, cause),
      );
    });
  }
}
