import { deepEqual, ok, throws } from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { buildSync } from "esbuild";
import type { AnyMachine } from "../../../src/groups/index.ts";
import * as mosaik from "../../../src/index.ts";
import { checkMachine, localMachine } from "../../../src/testing/index.ts";
import { scenario } from "../../support/groups/nodes.ts";

const EXAMPLES = new URL("../../../examples/", import.meta.url);
const DEFINITION = /const (\w+) = define(?:State|Class)?Machine\b/;

const orderOf = (n: number) => ({
  id: `${n}`,
  side: n % 2 === 0 ? "bid" : "ask",
  price: 98 + (n % 5),
  quantity: 1 + (n % 3),
});

/** Makes a command from a number. Where commands have no results, `query` shows the state. */
const WORKLOADS: Record<string, { command(n: number): unknown; query?: string; runs?: number }> = {
  "counter.ts": { command: (n) => ({ add: n % 3 }) },
  // Some orders are sent again after the backup.
  "exchange/matcher.ts": { command: (n) => ({ place: orderOf(n % 30) }) },
  "http-service.ts": { command: () => "add" },
  "order-book/machine.ts": { command: (n) => ({ place: { ...orderOf(n), trader: "ada" } }) },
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
  const contents = `${source}\nexport default ${DEFINITION.exec(source)?.[1]};`;
  const resolveDir = fileURLToPath(new URL(".", new URL(path, EXAMPLES)));
  const { outputFiles } = buildSync({
    stdin: { contents, resolveDir, loader: "ts" },
    bundle: true,
    packages: "external",
    tsconfigRaw: {},
    format: "cjs",
    write: false,
  });
  const load = (name: string): unknown => (name === "mosaik" ? mosaik : createRequire(EXAMPLES)(name));
  return new Function("require", "module", `${outputFiles[0]?.text}; return module.exports.default`)(load, {});
}

test("every example with a state machine has a workload", () => {
  const paths = readdirSync(EXAMPLES, { recursive: true, encoding: "utf8" }).map((path) => path.replaceAll("\\", "/"));
  const found = paths.filter((path) => /\.(ts|mjs)$/.test(path) && DEFINITION.test(sourceOf(path)));
  deepEqual(found.sort(), Object.keys(WORKLOADS));
});

test("exchange/matcher.ts trades a repeated order only once, and forgets its id after an hour", () => {
  const book = localMachine(machineOf("exchange/matcher.ts"));
  const place = (id: string, side: string, quantity: number) =>
    book.execute({ place: { id, side, price: 100, quantity } } as never);
  const fill = { bid: "bob/1", ask: "ada/1", price: 100, quantity: 3 };
  for (const waitMs of [3_599_999, 0]) {
    deepEqual([place("ada/1", "ask", 9), place("bob/1", "bid", 3)], [[], [fill]]);
    book.restart();
    book.advance(waitMs);
  }
  deepEqual(book.emitted(mosaik.defineQueue("fills")), [{ value: fill }]);
  throws(() => place("bob/1", "bid", 4), { reason: "id-in-use" });
  book.advance(1);
  deepEqual(place("bob/1", "bid", 4), [{ ...fill, quantity: 4 }]);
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
