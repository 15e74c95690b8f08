import { deepEqual } from "node:assert/strict";
import { defineMachine } from "../../../../src/groups/index.ts";
import { scenario } from "../../../support/groups/nodes.ts";

const Signatures = defineMachine("signatures", {
  state: () => ({ all: [] as Uint8Array[] }),
  commands: { add: ({ all }, signature: Uint8Array) => void all.push(signature) },
  queries: { keptBytes: ({ all }) => all.map(({ buffer }) => buffer.byteLength) },
});

scenario("bytes that a command stores in the state keep no larger buffer in memory", async (nodes) => {
  const group = (await nodes.start("ada")).groups.join("signatures", { expect: 1, machine: Signatures });
  const lengths = [32, 65, 256, 5_000];
  for (const length of lengths) await group.execute({ add: new Uint8Array(length) });
  deepEqual((await group.query("keptBytes")).result, lengths);
});
