import { LIMITS } from "../../../../../src/env/index.ts";
import type { SimulatedNode } from "../../../../../src/sim/simulation.ts";
import { STREAM_PROTOCOL } from "../../../../../src/streams/index.ts";
import { RunViolation } from "../../../invariants/index.ts";
import type { StreamPlan } from "../plan.ts";

/** A node in the output of `inspect`. */
interface NodeView {
  readonly links: readonly { readonly protocol: string; readonly queuedBytes: number }[];
  readonly streams: { readonly consumers: readonly { readonly name: string; readonly queued: number }[] };
}

/**
 * The most bytes of a frame besides its values. A link that is not read holds its limit and one more frame, which it took just before it was full.
 */
const FRAME_REST_BYTES = 1_024;

/**
 * Checks the memory that a peer costs an honest node if it does not read or never stops sending: at most a full link and a full queue. @throws
 * RunViolation
 */
export function checkLoad(honest: readonly SimulatedNode[], { maxQueued, sizes }: StreamPlan): void {
  const { consumerLinkBytes, streamChunkBytes } = LIMITS;
  const linkBytesMax = consumerLinkBytes + streamChunkBytes + sizes.large + FRAME_REST_BYTES;
  for (const { name, network } of honest) {
    const { links, streams } = network.inspect() as NodeView;
    for (const { protocol, queuedBytes } of links) {
      if (protocol === STREAM_PROTOCOL && queuedBytes > linkBytesMax)
        throw new RunViolation("stream-bounds", `a link of ${name} holds ${queuedBytes} bytes of ${linkBytesMax}`);
    }
    for (const { name: stream, queued } of streams.consumers) {
      if (queued > maxQueued)
        throw new RunViolation("stream-bounds", `${queued} values of ${maxQueued} wait at ${name} (${stream})`);
    }
  }
}
