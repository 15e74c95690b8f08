import { deepEqual, ok } from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { test } from "node:test";
import { transformSync } from "esbuild";
import type { AnyMachine } from "../../../src/groups/index.ts";
import * as mosaik from "../../../src/index.ts";
import { checkMachine } from "../../../src/testing/index.ts";
import { scenario } from "../../support/groups/nodes.ts";

const EXAMPLES = new URL("../../../examples/", import.meta.url);
const DEFINITION = /const (\w+) = define(?:State)?Machine\b/;

/** Makes a command from a number. Where commands have no results, `query` shows the state. */
const WORKLOADS: Record<string, { command(n: number): unknown; query?: string; runs?: number }> = {
  "http-service.ts": { command: () => "add" },
  "order-book.ts": {
    command: (n) =>
      n % 7 === 0
        ? { cancel: `${n - 3}` }
        : { place: { id: `${n}`, side: n % 2 === 0 ? "bid" : "ask", price: 98 + (n % 5), quantity: 1 + (n % 3) } },
  },
  "own-store/counter.ts": { command: (n) => ({ add: n }) },
  // Each run compares 8,192 chunks.
  "state-sync/catalog.ts": {
    command: (n) => ({
      write: [
        [`${n}`, "a"],
        [`${n >> 1}`, null],
      ],
    }),
    query: "size",
    runs: 6,
  },
};

const sourceOf = (path: string): string => readFileSync(new URL(path, EXAMPLES), "utf8");

/** Runs an example up to the line that starts its node. */
function machineOf(path: string): AnyMachine {
  const [source = ""] = sourceOf(path).split(/^const network = /m);
  const { code } = transformSync(source, { loader: "ts", format: "cjs" });
  const load = (name: string): unknown => (name === "mosaik" ? mosaik : createRequire(EXAMPLES)(name));
  return new Function("require", "module", `${code}; return ${DEFINITION.exec(source)?.[1]}`)(load, {});
}

test("every example with a state machine has a workload", () => {
  const paths = readdirSync(EXAMPLES, { recursive: true, encoding: "utf8" }).map((path) => path.replaceAll("\\", "/"));
  const found = paths.filter((path) => /\.(ts|mjs)$/.test(path) && DEFINITION.test(sourceOf(path)));
  deepEqual(found.sort(), Object.keys(WORKLOADS));
});

for (const [path, { command, query, runs = 100 }] of Object.entries(WORKLOADS)) {
  const machine = machineOf(path);
  const commandsFrom = (first: number) => Array.from({ length: 20 }, (_, i) => command(first + i) as never);

  test(`${path} is deterministic`, () =>
    checkMachine(machine, { runs, commands: (random) => command(Math.floor(random() * 100)) as never }));

  scenario(`${path} continues from a backup`, async (nodes) => {
    const { groups } = await nodes.start("ada", { hasUnseenHistory: true });
    const original = groups.join("original", { machine, expect: 1 });
    await original.executeMany(commandsFrom(0));
    const backup: Uint8Array[] = [];
    for await (const chunk of original.export()) backup.push(chunk);
    const other = await nodes.start("bob", { bootstrap: [], hasUnseenHistory: true });
    const restored = other.groups.join("original", { machine, expect: 1, from: backup });
    const results = [];
    for (const group of [original, restored]) {
      const { result } = await group.executeMany(commandsFrom(20));
      results.push(query === undefined ? result : (await group.query(query as never)).result);
    }
    ok(results[0]);
    deepEqual(results[1], results[0]);
  });
}
