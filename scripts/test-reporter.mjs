// Node's `spec` reporter, with two additions: positions in compiled files are translated to their TypeScript sources, and the slowest files are listed
// before the final count. Translating here is cheaper than `--enable-source-maps`, which slows every test down.
import { existsSync, readFileSync } from "node:fs";
import { SourceMap } from "node:module";
import { dirname, join, resolve } from "node:path";
import { Readable } from "node:stream";
import { spec } from "node:test/reporters";
import { fileURLToPath } from "node:url";
import { ROOT } from "./ensure-dependencies.mjs";

const SLOWEST = 10;
const WORKER = fileURLToPath(new URL("./test-worker.mjs", import.meta.url));
const folder = process.env.MOSAIK_COMPILED;
const maps = new Map();

export default async function* report(events) {
  for await (const text of Readable.from(withSources(events)).pipe(new spec())) yield withSourceStacks(String(text));
}

async function* withSources(events) {
  for await (const { type, data = {} } of events) {
    const { file, name, line, column, message } = data;
    const isCount = type === "test:diagnostic" && file === undefined && /^tests \d+$/.test(message);
    if (isCount) yield { type: "test:stdout", data: { message: slowestFiles() } };
    // The worker defines a suite for each file, and names it after the source.
    const isFileSuite = file === WORKER && name !== undefined;
    const source = isFileSuite ? { file: join(ROOT, name), line: 1, column: 1 } : sourceOf(file, line, column);
    yield { type, data: { ...data, ...source } };
  }
}

function withSourceStacks(text) {
  return text.replace(/(file:\/\/\S+\.mjs):(\d+):(\d+)/g, (position, url, line, column) => {
    const source = URL.canParse(url) ? sourceOf(fileURLToPath(url), Number(line), Number(column)) : undefined;
    return source === undefined ? position : `${source.file}:${source.line}:${source.column}`;
  });
}

function sourceOf(file, line, column) {
  if (line === undefined || !file?.startsWith(folder) || !existsSync(`${file}.map`)) return undefined;
  if (!maps.has(file)) maps.set(file, new SourceMap(JSON.parse(readFileSync(`${file}.map`, "utf8"))));
  const { originalSource, originalLine, originalColumn } = maps.get(file).findEntry(line - 1, column - 1);
  if (originalSource === undefined) return undefined;
  return { file: resolve(dirname(file), originalSource), line: originalLine + 1, column: originalColumn + 1 };
}

function slowestFiles() {
  const path = join(folder, "times");
  const lines = existsSync(path) ? readFileSync(path, "utf8").trim().split("\n") : [];
  if (lines.length < 2) return "";
  const slowest = lines.map((line) => JSON.parse(line)).sort((a, b) => b.ms - a.ms);
  const rows = slowest.slice(0, SLOWEST).map(({ name, ms }) => `${(ms / 1000).toFixed(1).padStart(7)} s  ${name}\n`);
  return `\nSlowest files:\n${rows.join("")}\n`;
}
