import { deepEqual, equal } from "node:assert/strict";
import { defineMachine } from "../../../src/index.ts";
import { story } from "./story.ts";
import type { StorySim } from "./story-sim.ts";

/** Keeps the files that it gets. */
const Files = defineMachine("files", {
  state: (): { files: Uint8Array[] } => ({ files: [] }),
  commands: { add: (shelf, file: Uint8Array) => shelf.files.push(file) },
  queries: { bytes: ({ files }) => files.reduce((sum, { length }) => sum + length, 0) },
});
const FILE_BYTES = 1_000_000;

/** Slows all connections. A command of the largest size then takes longer than one election timeout, or than ten. */
function slowAll(sim: StorySim, nodes: Parameters<StorySim["slow"]>[0][], bytesPerSecond: number): void {
  for (const [i, one] of nodes.entries()) for (const two of nodes.slice(i + 1)) sim.slow(one, two, bytesPerSecond);
}

for (const bytesPerSecond of [400_000, 100_000]) {
  story(
    `commands of the allowed size pass lines of ${bytesPerSecond / 1_000} KB/s, and depose no leader`,
    async (sim) => {
      const { ada, bob, cyd } = await sim.group(Files, ["ada", "bob", "cyd"]);
      await sim.elect(ada);
      const { term } = ada.group;
      slowAll(sim, [ada, bob, cyd], bytesPerSecond);
      for (const member of [ada, bob, ada]) {
        await member.group.execute({ add: new Uint8Array(FILE_BYTES) }, { timeoutMs: 120_000 });
      }
      equal((await cyd.group.query("bytes", { timeoutMs: 60_000 })).result, 3 * FILE_BYTES);
      deepEqual(
        [ada, bob, cyd].map(({ group }) => group.term),
        [term, term, term],
      );
    },
  );
}
