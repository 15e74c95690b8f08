import { ok } from "node:assert/strict";
import { type ByteWriter, FRAME_HEADER_BYTES, inlineMessagePack } from "../../wire/index.ts";
import type { OutgoingLink } from "./consumer-queue.ts";
import { Fanout, type FanoutOptions, type ValueFunctions } from "./fanout.ts";

/** A link that holds a limited number of frames, without copying them, until the test reads them. */
export class FakePort implements OutgoingLink {
  sentBytes = 0;
  queuedBytes = 0;
  readonly #framesMax: number;
  readonly #held: { readonly frame: Uint8Array; readonly copy: Buffer }[] = [];

  constructor(framesMax: number) {
    this.#framesMax = framesMax;
  }

  get hasRoom(): boolean {
    return this.#held.length < this.#framesMax;
  }

  sendEncoded(frame: Uint8Array): boolean {
    this.#held.push({ frame, copy: Buffer.from(frame) });
    this.sentBytes += frame.length;
    this.queuedBytes += frame.length;
    return this.hasRoom;
  }

  /**
   * Lets frames leave.
   *
   * @returns their payloads
   */
  read(frames = Number.POSITIVE_INFINITY): Uint8Array[] {
    return this.#held.splice(0, frames).map(({ frame, copy }) => {
      ok(copy.equals(frame), "nobody changes what has not left");
      this.queuedBytes -= frame.length;
      return copy.subarray(FRAME_HEADER_BYTES);
    });
  }
}

/** An `Fanout` that uses the same functions for all values. */
export class BenchFanout<In> extends Fanout<In> {
  readonly #functions: ValueFunctions<In>;

  constructor(options: FanoutOptions, functions: ValueFunctions<In>) {
    super(options);
    this.#functions = functions;
  }

  override offer(value: In, functions = this.#functions): ReturnType<Fanout<In>["offer"]> {
    return super.offer(value, functions);
  }
}

/** By default the queues are large, `lagging` is `wait`, and there are no criteria. */
export function fanoutOf<In>(given: Partial<FanoutOptions & ValueFunctions<In>>): BenchFanout<In> {
  const options: FanoutOptions = {
    limits: { maxQueued: 10, maxQueuedBytes: 1_000, lagging: "wait" },
    drawToken: () => "00".repeat(16),
    nowMs: () => 0,
    onProblem: (cause) => {
      throw cause;
    },
    onGathered: () => {},
    ...given,
  };
  const write = (writer: ByteWriter, value: In): void => inlineMessagePack.write(writer, value);
  return new BenchFanout(options, { matches: undefined, write, undelivered: undefined, ...given });
}
