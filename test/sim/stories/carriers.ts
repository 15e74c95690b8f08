import { deepEqual } from "node:assert/strict";
import { defineMachine, type Group } from "../../../src/index.ts";
import { story } from "./story.ts";

/** Counts the files that it gets, and their bytes. */
const Files = defineMachine("files", {
  state: (): { files: number; bytes: number } => ({ files: 0, bytes: 0 }),
  commands: {
    add: (shelf, file: Uint8Array) => {
      shelf.files++;
      shelf.bytes += file.length;
    },
  },
  queries: { bytes: ({ bytes }) => bytes },
});
type Shelf = Group<typeof Files>;

/** With so many groups, most of them share a connection. */
const GROUPS = 30;
const FILE_BYTES = 1_000_000;

story("of groups that share a connection, one that sends megabytes deposes no leader of another", async (sim) => {
  const nodes = [await sim.node("ada"), await sim.node("bob"), await sim.node("cyd")] as const;
  const members = Array.from({ length: GROUPS }, (_, number) =>
    nodes.map(({ network }) => network.groups.join(`group ${number}`, { machine: Files, expect: 3 })),
  );
  const areAll = (holds: (group: Shelf) => boolean): boolean => members.flat().every(holds);
  await sim.meets(() => areAll(({ state }) => state === "online"), { withinMs: 20_000 });
  await sim.sleep(2_000);

  const [ada, bob, cyd] = nodes;
  for (const [one, two] of [
    [ada, bob],
    [bob, cyd],
    [cyd, ada],
  ] as const)
    sim.slow(one, two, 4_000_000);
  const termsOf = (): number[] => members.map(([group]) => group?.term ?? 0);
  const before = termsOf();
  let taken = 0;
  const add = async (group: Shelf | undefined, bytes: number): Promise<void> => {
    await group?.execute({ add: new Uint8Array(bytes) }, { timeoutMs: 120_000 });
    taken++;
  };
  const [large = [], ...others] = members.toReversed();
  const adding = [
    ...Array.from({ length: 8 }, (_, i) => add(large[i % 3], FILE_BYTES)),
    ...others.flatMap((group) => group.map((member) => add(member, 10))),
  ];
  await sim.meets(() => taken === adding.length, { withinMs: 60_000 });
  await sim.meets(() => large.every(({ position }) => position >= 8), { withinMs: 60_000 });
  deepEqual(termsOf(), before);
});
