import { LIMITS, SHUTDOWN } from "../../../../src/env/index.ts";
import type { Channel } from "../../../../src/streams/index.ts";
import { RunViolation } from "../../invariants/index.ts";
import type { ProducerRecord } from "./checker.ts";
import type { StreamPlan } from "./plan.ts";
import type { Receiver } from "./receiver.ts";
import type { Sender } from "./sender.ts";

/** A `send` that can go on must do so within this time. */
const SERVED_US = 500_000;

/** Checks the limits and the progress of both ends after each event. */
export class StreamWatch {
  readonly #plan: StreamPlan;
  /** The time since which a program waits to send although nothing is in its way. */
  readonly #stuckSinceUs = new Map<Sender, number>();
  /** When each producer stops keeping its first values, at the latest, and when it was last checked. */
  readonly #firstValues = new Map<ProducerRecord, { untilUs: number; checkedUs: number }>();

  constructor(plan: StreamPlan) {
    this.#plan = plan;
  }

  /** @throws RunViolation */
  checkSender(sender: Sender, nowUs: number): void {
    const { maxConsumers = Number.POSITIVE_INFINITY, maxQueued } = this.#plan;
    const { channels, stream } = sender;
    for (const { peer, queued, missed } of channels) {
      const whom = `for ${peer.id} (${stream.lagging})`;
      if (queued > maxQueued) throw new RunViolation("stream-bounds", `${queued} values of ${maxQueued} wait ${whom}`);
      if (stream.lagging === "wait" && missed > 0)
        throw new RunViolation("stream-wait-loses-nothing", `${missed} values were left out ${whom}`);
    }
    if (channels.length > maxConsumers)
      throw new RunViolation("stream-places", `${channels.length} consumers of ${maxConsumers}`);
    this.#checkServed(sender, channels, nowUs);
  }

  /** @throws RunViolation */
  checkReceiver({ channels, stream }: Receiver): void {
    const { maxProducers = Number.POSITIVE_INFINITY, maxQueued } = this.#plan;
    const queued = channels.reduce((all, channel) => all + channel.queued, 0);
    if (queued > maxQueued)
      throw new RunViolation(
        "stream-bounds",
        `${queued} values of ${maxQueued} wait for a program (${stream.lagging})`,
      );
    if (channels.length > maxProducers)
      throw new RunViolation("stream-places", `${channels.length} producers of ${maxProducers}`);
  }

  /** Checks that a producer takes the next value while it is online and its queues are empty. */
  #checkServed(sender: Sender, channels: readonly Channel[], nowUs: number): void {
    const { node, record, isOnline } = sender;
    const hasRoom = !this.#mayBeFullOfFirstValues(sender, nowUs) && channels.every(({ queued }) => queued === 0);
    const isStuck = record.waiting > 0 && isOnline && !node.isPaused && hasRoom;
    if (!isStuck) {
      this.#stuckSinceUs.delete(sender);
      return;
    }
    const sinceUs = this.#stuckSinceUs.get(sender) ?? nowUs;
    this.#stuckSinceUs.set(sender, sinceUs);
    if (nowUs - sinceUs > SERVED_US)
      throw new RunViolation("stream-progress", `${record.waiting} values wait for nothing (${record.lagging})`);
  }

  /** A new producer keeps its first values for consumers that may still connect. With `wait`, it takes no more than it can keep. */
  #mayBeFullOfFirstValues({ node, record }: Sender, nowUs: number): boolean {
    if (record.lagging !== "wait" || record.takenBytes === 0) return false;
    const kept = this.#firstValues.get(record) ?? {
      untilUs: nowUs + SHUTDOWN.release.flushMs * 1_000,
      checkedUs: nowUs,
    };
    // The producer counts only the time in which its node runs.
    if (node.isPaused) kept.untilUs += nowUs - kept.checkedUs;
    kept.checkedUs = nowUs;
    this.#firstValues.set(record, kept);
    return nowUs < kept.untilUs && record.takenBytes >= LIMITS.topicQueuedBytesMax;
  }
}
