import type { PeerId } from "../../../../../src/identity/index.ts";
import type { SimulatedNode } from "../../../../../src/sim/simulation.ts";
import { CLOSE } from "../../../../../src/wire/index.ts";
import { RunViolation } from "../../../invariants/index.ts";

/** A consumer in the output of `inspect`. */
interface ConsumerView {
  readonly name: string;
  readonly producers: readonly { readonly peer: PeerId; readonly lastCode: number | undefined }[];
}

/**
 * Reasons for the end of honest links while no wire fails. Programs close, or have no capacity, or are not known yet. A link that is read too slowly
 * is closed.
 */
const ORDERLY: readonly number[] = [
  CLOSE.success,
  CLOSE.cancelled,
  CLOSE.gracefulShutdown,
  CLOSE.unknownPeer,
  CLOSE.streamNotFound,
  CLOSE.streamTooSlow,
  CLOSE.streamNoCapacity,
  CLOSE.unexpectedClose,
];
/** More reasons while wires fail. */
const BROKEN: readonly number[] = [CLOSE.keepAliveTimeout, CLOSE.handshakeTimeout];

/** Checks that hostile peers end no link between an honest consumer and an honest producer. @throws RunViolation */
export function checkIsolation(honest: readonly SimulatedNode[], isStormy: boolean): void {
  const peers = new Set(honest.map(({ peerId }) => peerId));
  for (const { name, network } of honest) {
    const { consumers } = network.inspect().streams as { readonly consumers: readonly ConsumerView[] };
    for (const { producers, name: stream } of consumers) {
      for (const { peer, lastCode } of producers) {
        if (!peers.has(peer) || lastCode === undefined || ORDERLY.includes(lastCode)) continue;
        if (isStormy && BROKEN.includes(lastCode)) continue;
        throw new RunViolation(
          "stream-isolation",
          `the link of ${name} with ${peer} (${stream}) ended with ${lastCode}`,
        );
      }
    }
  }
}
