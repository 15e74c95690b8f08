import type { SimulatedNode } from "../../../../../src/sim/simulation.ts";
import { encodeAccept, STREAM_FRAME } from "../../../../../src/streams/index.ts";
import { ByteWriter, CLOSE, type Link, messagePack } from "../../../../../src/wire/index.ts";
import { RunViolation } from "../../../invariants/index.ts";
import type { ProducerRecord } from "../checker.ts";
import { fits, oddOf, type Parcel, type ParcelStream, type Parity } from "../plan.ts";
import type { StreamRunContext } from "../stage.ts";

/** The consumers that have the same criteria. */
interface Lane {
  readonly token: string;
  readonly parity: Parity | undefined;
  /** The sequence of the next value. */
  next: number;
  /** Each link, and whether it takes more. */
  readonly links: Map<Link, boolean>;
}

/**
 * A 0.1.0 producer, with one value in each frame and without a queue. If a link is full, the stream's `lagging` decides: the value is
 * left out, the link ends, or the producer waits.
 */
export class ReleasedProducer {
  readonly stream: ParcelStream;
  readonly node: SimulatedNode;
  readonly record: ProducerRecord;
  readonly #stage: StreamRunContext;
  readonly #lanes = new Map<string, Lane>();

  constructor(stage: StreamRunContext, node: SimulatedNode, stream: ParcelStream) {
    this.#stage = stage;
    this.node = node;
    this.stream = stream;
    this.record = stage.evaluate.begin(stream.lagging, node.peerId);
  }

  async run(): Promise<void> {
    const { simulation, random } = this.#stage;
    while (!this.#stage.isOver) {
      await simulation.sleep(random.between(5, 300));
      for (let i = random.between(1, 5); i > 0; i--) this.#send();
    }
    const links = [...this.#lanes.values()].flatMap((lane) => [...lane.links.keys()]);
    await Promise.all(links.map((link) => link.close(CLOSE.gracefulShutdown, "the producer is closed")));
  }

  /** Must be called in the turn in which the link came. */
  admit(link: Link, criteria: unknown): void {
    const lane = this.#laneOf(criteria as Parity | undefined);
    lane.links.set(link, true);
    link.start({
      onFrame: (kind) => this.#fail(`a consumer sent a frame of kind ${kind}`),
      onDrain: () => lane.links.has(link) && lane.links.set(link, true),
      onClose: ({ code, by, reason }) => {
        lane.links.delete(link);
        if (by === "peer" && code === CLOSE.protocolViolation) this.#fail(`a consumer refused what came: ${reason}`);
      },
    });
    link.send(STREAM_FRAME.accept, encodeAccept({ lane: lane.token, next: lane.next }));
  }

  #laneOf(parity: Parity | undefined): Lane {
    const key = `${parity?.rest}`;
    let lane = this.#lanes.get(key);
    if (lane === undefined) {
      const token = Buffer.from(this.#stage.random.bytes(16)).toString("hex");
      lane = { token, parity, next: 1, links: new Map() };
      this.#lanes.set(key, lane);
    }
    return lane;
  }

  #send(): void {
    const { evaluate } = this.#stage;
    const lanes = [...this.#lanes.values()];
    const isFull = lanes.some(({ links }) => [...links.values()].includes(false));
    if (this.stream.lagging === "wait" && isFull) return;
    const place = ++this.record.offered;
    const parcel = { life: this.record.life, place, pad: "" };
    this.record.waiting++;
    const isRefused = oddOf(place) !== undefined;
    evaluate.settle(this.record, place, isRefused ? "refused" : "taken");
    if (isRefused) return;
    for (const lane of lanes) if (lane.parity === undefined || fits(parcel, lane.parity)) this.#sendOn(lane, parcel);
  }

  #sendOn(lane: Lane, parcel: Parcel): void {
    const value = messagePack.encode(parcel);
    const payload = new ByteWriter()
      .varint(lane.next++)
      .u32(value.length)
      .fixed(value)
      .finish();
    for (const [link, isReady] of lane.links) {
      if (isReady) lane.links.set(link, link.send(STREAM_FRAME.values, payload));
      else if (this.stream.lagging === "disconnect") void link.close(CLOSE.streamTooSlow, "reads too slowly");
    }
  }

  #fail(problem: string): void {
    this.#stage.simulation.world.fail(new RunViolation("stream-released", problem));
  }
}
