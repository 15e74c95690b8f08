import { RunViolation } from "../../invariants/index.ts";
import { type CollectionsRunContext, type Home, untilClosed } from "./client.ts";

/** Checks that the terms of `whileLeader` only grow, so that a database can use them as fencing tokens. */
export class Terms {
  readonly #context: CollectionsRunContext;
  #latest: { readonly term: number; readonly home: Home } | undefined;

  constructor(context: CollectionsRunContext) {
    this.#context = context;
  }

  /** Runs `whileLeader` on this member until its group closes. */
  watch(home: Home): void {
    const { waits, simulation } = this.#context;
    const leading = home.group.whileLeader(async ({ term, signal }) => {
      this.#onWork(home, term);
      await new Promise((resolve) => signal.addEventListener("abort", resolve, { once: true }));
    });
    untilClosed(waits.watch(home.node, "whileLeader", leading)).catch((error: unknown) => simulation.world.fail(error));
  }

  #onWork(home: Home, term: number): void {
    const before = this.#latest;
    this.#latest = { term, home };
    // A leader whose lease lapsed may resume its work in the same term.
    if (before === undefined || term > before.term || (term === before.term && home === before.home)) return;
    const text = `${home.node.name} leads in term ${term}, after ${before.home.node.name} led in term ${before.term}`;
    this.#context.simulation.world.fail(new RunViolation("terms-grow", text));
  }
}
