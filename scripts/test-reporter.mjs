// Node's `spec` reporter, with three additions. It translates positions in compiled files to their TypeScript sources, which is cheaper than
// `--enable-source-maps`. It fails the run if a file did not finish. And it lists the slowest files before the final count.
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
  // Node counts neither a suite whose own hook failed, nor the files of a worker that died.
  let uncounted = 0;
  for await (const { type, data = {} } of events) {
    const { file, name, line, column, message, details } = data;
    const count = type === "test:diagnostic" && file === undefined ? /^(\w+) (\d+)$/.exec(message) : null;
    if (type === "test:fail" && details.type === "suite" && details.error.failureType !== "subtestsFailed") uncounted++;
    if (count?.[1] === "tests") {
      const finished = readLines("times");
      const missing = missingFiles(finished);
      uncounted += missing.length;
      yield { type: "test:stdout", data: { message: slowestFiles(finished) + missing.join("") } };
    }
    if (uncounted > 0) process.exitCode = 1;
    const total = ["tests", "fail"].includes(count?.[1]) && { message: `${count[1]} ${Number(count[2]) + uncounted}` };
    // The worker defines a suite for each file, and names it after the source.
    const isFileSuite = file === WORKER && name !== undefined;
    const source = isFileSuite ? { file: join(ROOT, name), line: 1, column: 1 } : sourceOf(file, line, column);
    yield { type, data: { ...data, ...source, ...total } };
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

/** Reads a file of JSON lines that the runner or the workers wrote. Without workers there is none. */
function readLines(name) {
  const path = join(folder, name);
  const lines = existsSync(path) ? readFileSync(path, "utf8").trim().split("\n") : [];
  return lines.map((line) => JSON.parse(line));
}

function missingFiles(finished) {
  const names = new Set(finished.map(({ name }) => name));
  const whatHappened = (name) => (existsSync(join(folder, `${name}.claimed`)) ? "did not finish" : "was not run");
  return readLines("files").flatMap((name) => (names.has(name) ? [] : `✖ ${name} ${whatHappened(name)}\n`));
}

function slowestFiles(finished) {
  if (finished.length < 2) return "";
  const slowest = finished.toSorted((a, b) => b.ms - a.ms).slice(0, SLOWEST);
  const rows = slowest.map(({ name, ms }) => `${(ms / 1000).toFixed(1).padStart(7)} s  ${name}\n`);
  return `\nSlowest files:\n${rows.join("")}\n`;
}
