/**
 * Loads the production Raft core so that a model can branch from any state. Its private fields become plain properties, which can be copied and
 * compared. Nothing else changes, unless a test breaks a rule on purpose.
 */
import { createRequire } from "node:module";
import { join } from "node:path";
import { type BuildOptions, build, buildSync } from "esbuild";
// @ts-expect-error: a plain script has no types
import { mutatedFiles, readMutation } from "../../../scripts/mutation-files.mjs";
import type { Raft } from "../../../src/raft/index.ts";
import { ROOT } from "../../support/root.ts";

/** Replaces text that occurs exactly once in the core, after its types are removed. */
export type Edit = readonly [text: string, replacement: string];

const BUNDLE = {
  entryPoints: [join(ROOT, "src/raft/raft.ts")],
  bundle: true,
  write: false,
  platform: "node",
  format: "cjs",
  target: "es2022",
  logLevel: "error",
} satisfies BuildOptions;

let source: string | undefined;

export function openCore(edits: readonly Edit[] = []): typeof Raft {
  source ??= buildSync(BUNDLE).outputFiles[0]?.text as string;
  let code = source;
  for (const [text, replacement] of edits) {
    const parts = code.split(text);
    if (parts.length !== 2) throw new Error(`the core must contain "${text}" once, got ${parts.length - 1} times`);
    code = parts.join(replacement);
  }
  return load(code);
}

/** @param mutation - the name of a patch in `test/mutations` */
export async function openMutatedCore(mutation: string): Promise<typeof Raft> {
  const texts: ReadonlyMap<string, string> = mutatedFiles(readMutation(mutation));
  const patched = ({ path }: { path: string }) => {
    const contents = texts.get(path);
    return contents === undefined ? undefined : ({ contents, loader: "ts" } as const);
  };
  const { outputFiles } = await build({
    ...BUNDLE,
    plugins: [{ name: "mutation", setup: ({ onLoad }) => onLoad({ filter: /\.ts$/ }, patched) }],
  });
  return load(outputFiles[0]?.text as string);
}

function load(code: string): typeof Raft {
  const module = { exports: {} as { Raft: typeof Raft } };
  new Function("module", "require", code.replaceAll(/#(?=[a-z])/g, "_"))(
    module,
    createRequire(join(ROOT, "package.json")),
  );
  return module.exports.Raft;
}

/** Fields that never change. */
const CONSTANT = new Set(["options", "_options", "data"]);
/** The options, the log's cache, and the fields that have no effect without followers' timers and flow control. */
const IRRELEVANT = new Set(["options", "_options", "_recent", "timer", "leaderSilentTicks", "window"]);
const IRRELEVANT_WITHOUT_LEASES = new Set([...IRRELEVANT, "formerLeases", "_roundTimes", "_answeredMs"]);

export function copyOf<T>(value: T, copies = new Map<unknown, unknown>()): T {
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) return value.map((item) => copyOf(item, copies)) as T;
  if (copies.has(value)) return copies.get(value) as T;
  if (value instanceof Map || value instanceof Set) {
    const items = copyOf([...value], copies);
    copies.set(value, value instanceof Map ? new Map(items) : new Set(items));
    return copies.get(value) as T;
  }
  const copy = Object.create(Object.getPrototypeOf(value));
  copies.set(value, copy);
  for (const name in value) copy[name] = CONSTANT.has(name) ? value[name] : copyOf(value[name], copies);
  return copy;
}

/** Two values with the same text behave alike. */
export function textOf(value: unknown, hasLeases = true): string {
  return print(value, hasLeases ? IRRELEVANT : IRRELEVANT_WITHOUT_LEASES, new Set());
}

function print(value: unknown, omitted: ReadonlySet<string>, seen: Set<unknown>): string {
  if (typeof value !== "object" || value === null) return typeof value === "function" ? "" : String(value ?? "");
  if (value instanceof Uint8Array) return String.fromCharCode(...value);
  if (Array.isArray(value)) return `[${value.map((item) => print(item, omitted, seen))}]`;
  if (value instanceof Map || value instanceof Set)
    return `[${[...value].map((item) => print(item, omitted, seen)).sort()}]`;
  // The parts of the core refer to each other.
  if (seen.has(value)) return "";
  if (value.constructor !== Object) seen.add(value);
  let text = "{";
  for (const name in value) if (!omitted.has(name)) text += `${print(value[name as keyof object], omitted, seen)},`;
  return `${text}}`;
}
