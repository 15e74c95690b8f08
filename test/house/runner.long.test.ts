import { deepEqual, equal, match, notEqual } from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync, watch, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { ROOT } from "../root.ts";

const FILES = {
  "src/place.ts": "export const place: string = import.meta.filename;\n",
  "src/passes.test.ts": `import { equal } from "node:assert/strict";
import { test } from "node:test";
import { place } from "./place.ts";
interface Place { path: string }
const here: Place = { path: import.meta.dirname };
test("a source finds its neighbours", () => equal(place.slice(here.path.length + 1), "place.ts"));
`,
  "src/fails.test.ts": `import { test } from "node:test";
interface Unused { a: string }

test("a test that fails", () => {
  throw new Error("as it should");
});
`,
  "src/throws.test.ts": "interface Unused { a: string }\nthrow new Error('outside a test');\n",
  "src/broken.test.ts": "const = 1;\n",
  "src/endless.test.ts": `import { writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
test("a test that takes long", () => {
  writeFileSync(join(tmpdir(), "begun"), "");
  return new Promise((resolve) => setTimeout(resolve, 20_000));
});
`,
};

interface Outcome {
  readonly status: number | null;
  readonly output: string;
  /** Folders of compiled tests that the run left in its temporary folder. */
  readonly left: readonly string[];
}

interface RunOptions {
  /** Default: an empty folder. */
  readonly temporaryFolder?: string;
  /** Interrupts the run once its temporary folder has a file whose name begins with `at`. */
  readonly interrupt?: { readonly signal: NodeJS.Signals; readonly at: string };
}

/** Runs `scripts/test.mjs` in a repository of these files. */
async function run(names: readonly (keyof typeof FILES)[], options: RunOptions = {}): Promise<Outcome> {
  const folder = mkdtempSync(join(tmpdir(), "mosaik-runner-"));
  try {
    for (const name of ["src", "temporary"]) mkdirSync(join(folder, name));
    for (const name of ["src/place.ts", ...names] as const) writeFileSync(join(folder, name), FILES[name]);
    for (const name of ["scripts", "package.json", "package-lock.json", "tsconfig.json"]) {
      cpSync(join(ROOT, name), join(folder, name), { recursive: true });
    }
    symlinkSync(join(ROOT, "node_modules"), join(folder, "node_modules"), "junction");
    const { NODE_TEST_CONTEXT: _, ...env } = process.env;
    const temporary = join(folder, "temporary");
    const watcher = watch(temporary);
    const child = spawn(process.execPath, ["scripts/test.mjs", "src"], {
      cwd: folder,
      env: { ...env, TMPDIR: options.temporaryFolder ?? temporary },
    });
    const { interrupt } = options;
    watcher.on("change", (_, name) => {
      if (interrupt !== undefined && String(name).startsWith(interrupt.at)) child.kill(interrupt.signal);
    });
    const output: Buffer[] = [];
    for (const stream of [child.stdout, child.stderr]) stream.on("data", (bytes: Buffer) => output.push(bytes));
    const [status] = (await once(child, "close")) as [number | null];
    watcher.close();
    const left = readdirSync(temporary).filter((name) => name.startsWith("mosaik-tests-"));
    return { status, output: Buffer.concat(output).toString(), left };
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

test("failures name the lines of the sources", async () => {
  const { status, output } = await run(["src/passes.test.ts", "src/fails.test.ts", "src/throws.test.ts"]);
  equal(status, 1);
  match(output, /^ℹ pass 1$/m);
  match(output, /^ℹ fail 2$/m);
  match(output, /^test at src\/fails\.test\.ts:4:1$/m);
  match(output, /at .*src\/fails\.test\.ts:5:9\)/);
  match(output, /^test at src\/throws\.test\.ts:/m);
  match(output, /at .*src\/throws\.test\.ts:2:7\)/);
});

test("a file that does not compile fails alone", async () => {
  const { status, output } = await run(["src/passes.test.ts", "src/broken.test.ts"]);
  equal(status, 1);
  match(output, /^ℹ pass 1$/m);
  match(output, /^ℹ fail 1$/m);
  match(output, /src\/broken\.test\.ts:1:6/);
});

for (const [signal, at, when] of [
  ["SIGINT", "mosaik-tests-", "while it compiles"],
  ["SIGTERM", "mosaik-tests-", "while it compiles"],
  ["SIGHUP", "mosaik-tests-", "while it compiles"],
  ["SIGTERM", "begun", "while a test runs"],
  ["SIGHUP", "begun", "while a test runs"],
] as const) {
  test(`${signal} ${when} ends the run and leaves no compiled files`, async () => {
    const { status, left } = await run(["src/endless.test.ts"], { interrupt: { signal, at } });
    notEqual(status, 0);
    deepEqual(left, []);
  });
}

test("a temporary folder that cannot be written to is named", async () => {
  const { output } = await run(["src/passes.test.ts"], { temporaryFolder: join(ROOT, "package.json", "none") });
  match(output, /^tests run from their sources, since compiling them failed: ENOTDIR: .*package\.json/m);
});
