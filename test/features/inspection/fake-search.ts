import type { OpenRendezvous, Rendezvous } from "../../../src/discovery/index.ts";

/** Stands in for `mdns` or `dht`. The test decides what it finds, and when. */
export class FakeSearch implements Rendezvous {
  found: Rendezvous["found"] = [];
  isSettled = false;
  problem: string | undefined;
  looks = 0;
  #onChange = (): void => {};

  readonly open: OpenRendezvous = (_item, onChange) => {
    this.#onChange = onChange;
    return this;
  };

  change(fields: Partial<Pick<Rendezvous, "found" | "isSettled" | "problem">>): void {
    Object.assign(this, fields);
    this.#onChange();
  }

  look(): void {
    this.looks++;
  }

  refresh(): void {}

  async close(): Promise<void> {}
}
