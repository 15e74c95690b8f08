import { assert } from "../../env/index.ts";
import type { MemoryConnection } from "./connection.ts";
import type { MemoryLeg } from "./relay-leg.ts";
import type { MemoryTransport } from "./transport.ts";

/** @internal One end of a punch, which has got the relay's introduction. */
export interface Puncher {
  readonly transport: MemoryTransport;
  /** Its connection to the relay, which it closes when it gives up. */
  readonly leg: MemoryConnection;
  readonly onEnd: (end: MemoryConnection) => void;
}

/** Stands for the two public ports that the relay saw. The ends connect once both are trying. */
export class Introduction {
  #first: Puncher | undefined;

  /**
   * @internal
   * @param connect - opens a connection between two transports, whatever their NATs, and returns the first one's end
   */
  accept(second: Puncher, connect: (one: MemoryTransport, other: MemoryTransport) => MemoryConnection): void {
    const first = this.#first;
    assert(first?.leg !== second.leg, "an end must be introduced only once");
    this.#first ??= second;
    if (first === undefined || first.leg.isOver) return;
    const end = connect(second.transport, first.transport);
    for (const [{ leg, onEnd }, own] of [
      [first, end.peer],
      [second, end],
    ] as const) {
      leg.destroy();
      onEnd(own);
    }
  }
}

/** Runs at the relay, in place of `joinLegs`. The ends close their legs. */
export function introduceLegs(one: MemoryLeg, other: MemoryLeg): void {
  const introduction = new Introduction();
  for (const { end } of [one, other]) end.send({ type: "introduction", introduction });
}
