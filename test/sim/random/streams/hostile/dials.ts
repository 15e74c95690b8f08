import type { PeerId, UniqueId } from "../../../../../src/identity/index.ts";
import { RunViolation } from "../../../invariants/index.ts";

const WINDOW_US = 10_000_000;
/**
 * The most dials of one handle within the window. At the shortest waits, seven failures in a row fill the window. A producer that keeps its consumer
 * for a second, and only then alternates between reasons, causes some three dials a second.
 */
const DIALS_MAX = 35;

/**
 * Limits how often honest consumers dial a hostile producer. Each handle of a consumer has a separate back-off. Refusals for lack of capacity are not
 * counted, since consumers come back sooner after them on purpose.
 */
export class DialWatch {
  readonly #dialsUs = new Map<string, number[]>();
  readonly #opensUs = new Map<string, number[]>();

  /** A consumer's handle was opened on this node. The handle before it is closed. */
  onOpen(node: PeerId, stream: UniqueId, nowUs: number): void {
    listOf(this.#opensUs, keyOf(node, stream)).push(nowUs);
  }

  /** @throws RunViolation */
  onDial(by: PeerId, from: PeerId, stream: UniqueId, nowUs: number): void {
    const dials = listOf(this.#dialsUs, `${by}/${keyOf(from, stream)}`);
    dials.push(nowUs);
    while ((dials[0] as number) <= nowUs - WINDOW_US) dials.shift();
    const opens = listOf(this.#opensUs, keyOf(from, stream));
    const recent = opens.filter((atUs) => atUs > nowUs - WINDOW_US).length;
    const handles = recent + (recent < opens.length ? 1 : 0);
    if (dials.length > DIALS_MAX * handles)
      throw new RunViolation("stream-dials", `${dials.length} dials of ${from} in ten seconds, by ${handles} handles`);
  }
}

function keyOf(node: PeerId, stream: UniqueId): string {
  return `${node}/${stream}`;
}

function listOf(lists: Map<string, number[]>, key: string): number[] {
  const list = lists.get(key) ?? [];
  lists.set(key, list);
  return list;
}
