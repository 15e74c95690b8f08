import type { PeerId } from "../../../../../src/identity/index.ts";
import { HostileJudge } from "./checker.ts";
import { DialWatch } from "./dials.ts";

/** The hostile peers of a run, and the checks that they need. */
export class Hostility {
  readonly evaluate = new HostileJudge();
  readonly dials = new DialWatch();
  readonly #ids = new Set<PeerId>();
  #lines = 0;

  add(id: PeerId): void {
    this.#ids.add(id);
  }

  isHostile(id: PeerId): boolean {
    return this.#ids.has(id);
  }

  /** The number of the next link of any hostile peer, from 1. */
  nextLine(): number {
    return ++this.#lines;
  }

  get lines(): number {
    return this.#lines;
  }
}
