import { posix } from "node:path";
import { type Finding, finding, type Import, importsOf, isTest, type Source } from "./source.ts";

/** The layer of each folder or file, as in ARCHITECTURE.md. A lower layer may be imported, an equal one may not. */
const LAYERS: Readonly<Record<string, number>> = {
  env: 0,
  identity: 1,
  wire: 2,
  metrics: 2,
  tracing: 2,
  "typed-json": 2,
  raft: 3,
  transport: 3,
  storage: 4,
  discovery: 4,
  matching: 5,
  rendezvous: 5,
  relay: 5,
  streams: 6,
  groups: 6,
  services: 6,
  collections: 7,
  topics: 7,
  inspection: 7,
  operate: 7,
  stores: 7,
  tickets: 7,
  tdx: 8,
  settings: 9,
  network: 10,
  terminal: 10,
  "index.ts": 11,
  http: 12,
  gateway: 13,
  sqlite: 14,
  "sqlite-thread": 15,
  adapters: 16,
  client: 16,
  sim: 16,
  testing: 16,
  backup: 16,
  cli: 17,
  // These are not part of the package: the checker of histories, released code, simulated gateways and files, our own invariants, the stories and the random runs.
  "test/sim/linearizability": 1,
  "test/compat/builds": 18,
  "test/support/gateway.ts": 18,
  "test/system/sql-generator/reference/sqlite.ts": 18,
  "test/sim/disks": 18,
  "test/sim/invariants": 18,
  "test/sim/stories": 19,
  "test/sim/random": 20,
};

/** The folders whose files have a layer. */
export const LAYERED = [
  "src",
  ...Object.keys(LAYERS).filter((name) => name.startsWith("test/") && !name.endsWith(".ts")),
];

/** Finds imports that do not go to a lower layer, or do not go through an `index.ts`. */
export function layerFindings(source: Source): readonly Finding[] {
  const own = topOf(source.path);
  if (own === undefined) return [];
  const layer = LAYERS[own];
  if (layer === undefined) return [finding(source, source.tree, `\`${own}\` has no layer: add it to the list`)];
  return importsOf(source).flatMap((one) => evaluate(source, own, layer, one));
}

function evaluate(source: Source, own: string, layer: number, one: Import): readonly Finding[] {
  const bad = (message: string): readonly Finding[] => [finding(source, one.node, message)];
  if (one.from === "mosaik" || one.from.startsWith("mosaik/")) return bad("imports the package by its own name");
  if (!one.from.startsWith(".")) return [];
  if (!one.from.endsWith(".ts")) return bad(`\`${one.from}\` must end in .ts`);
  const target = posix.join(posix.dirname(source.path), one.from);
  const other = topOf(target);
  // Tests may share their helpers, which are never part of the package.
  if (isTest(source.path) && target.startsWith("test/")) return [];
  if (other === undefined || (other.startsWith("test/") && !own.startsWith("test/"))) {
    return bad(`\`${one.from}\` is outside src/`);
  }
  if (other === own) return [];
  const otherLayer = LAYERS[other];
  if (otherLayer === undefined) return bad(`\`${other}\` has no layer`);
  if (otherLayer >= layer) return bad(`\`${own}\` (${layer}) may not import \`${other}\` (${otherLayer})`);
  if (other.endsWith(".ts") || target.endsWith("/index.ts")) return [];
  // The simulator's index has only what users get. Our own runs use the classes below it.
  if (own.startsWith("test/") && (other === "sim" || other.startsWith("test/"))) return [];
  // The index of `sqlite` has only what users get.
  if (own === "sqlite-thread" && other === "sqlite") return [];
  // `STORAGE_CONFORMANCE` is not part of the code that it tests, and only `testing` loads it.
  if (own === "testing" && target === "src/storage/conformance.ts") return [];
  return bad(`\`${other}\` may be imported through an index.ts only, not \`${one.from}\``);
}

/** The folder or file right under src/, or one of test/ that has a layer. The test of a file is in the layer of that file. */
function topOf(path: string): string | undefined {
  const [first, second, third] = path.split("/");
  if (first === "src") return second?.replace(/\.test\.ts$/, ".ts");
  if (path in LAYERS) return path;
  const folder = `${first}/${second}/${third}`;
  return folder in LAYERS ? folder : undefined;
}
