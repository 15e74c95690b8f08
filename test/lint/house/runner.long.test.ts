import { deepEqual, equal, match, notEqual } from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync, watch, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { ROOT } from "../../support/root.ts";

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
  "src/exits.test.ts": `import { test } from "node:test";
test("a test that ends its process", () => process.exit(0));
`,
  "src/hook.test.ts": `import { after, test } from "node:test";
after(() => Promise.reject(new Error("in a hook")));
test("a test that passes", () => {});
`,
  "src/leaks.test.ts": "Math.random = performance.now = () => 0;\n",
  "src/slow.long.test.ts": `import { test } from "node:test";
test("a long test", () => {});
`,
  "src/first.long.test.ts": `import { test } from "node:test";
test("a test that marks its process", () => void (process.title = "first"));
`,
  "src/after.long.test.ts": `import { equal } from "node:assert/strict";
import { test } from "node:test";
test("a test in the same process", () => equal(process.title, "first"));
`,
  "scripts/test-schedule.mjs": `export const UNTIMED_BATCHES = [["src/first.long.test.ts", "src/after.long.test.ts"]];
export const SLOW_FILES = ["src/slow.long.test.ts"];
export const HEAVY_FILES = ["src/raft/heavy.test.ts", "test/features/queues/heavy.test.ts"];
`,
  "src/raft/heavy.test.ts": "",
  "src/raft/slow.long.test.ts": "",
  "src/raft/log.ts": "",
  "src/collections/queue/worker.ts": "",
  "test/features/queues/heavy.test.ts": "",
  "src/quick.long.test.ts": `import { test } from "node:test";
test("another long test", () => {});
`,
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
  /** Default: the folder `src`. */
  readonly args?: readonly string[];
  /** Makes the folder a Git repository. Its last commit adds these files, and the one before it all others. */
  readonly lastCommit?: readonly (keyof typeof FILES)[];
  /** Interrupts the run once its temporary folder has a file whose name begins with `at`. */
  readonly interrupt?: { readonly signal: NodeJS.Signals; readonly at: string };
}

/** Runs `scripts/test.mjs` in a repository of these files. */
async function run(names: readonly (keyof typeof FILES)[], options: RunOptions = {}): Promise<Outcome> {
  const folder = mkdtempSync(join(tmpdir(), "mosaik-runner-"));
  try {
    for (const name of ["src", "test", "temporary"]) mkdirSync(join(folder, name));
    for (const name of ["scripts", "package.json", "package-lock.json", "tsconfig.json"]) {
      cpSync(join(ROOT, name), join(folder, name), { recursive: true });
    }
    write(folder, ["src/place.ts", ...names]);
    if (options.lastCommit !== undefined) {
      commit(folder);
      write(folder, options.lastCommit);
      commit(folder);
    }
    symlinkSync(join(ROOT, "node_modules"), join(folder, "node_modules"), "junction");
    const { NODE_TEST_CONTEXT: _, ...env } = process.env;
    const temporary = join(folder, "temporary");
    const watcher = watch(temporary);
    const child = spawn(process.execPath, ["scripts/test.mjs", ...(options.args ?? ["src"])], {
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
    const left = readdirSync(temporary).filter((name) => name.startsWith("mosaik-compiled-"));
    return { status, output: Buffer.concat(output).toString(), left };
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

function write(folder: string, names: readonly (keyof typeof FILES)[]): void {
  for (const name of names) {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), FILES[name]);
  }
}

function commit(cwd: string): void {
  const author = ["-c", "user.name=test", "-c", "user.email=test@example.com", "-c", "commit.gpgSign=false"];
  for (const args of [["init"], ["add", "."], [...author, "commit", "-m", "a change"]])
    execFileSync("git", args, { cwd, stdio: "pipe" });
}

/** A file without tests has no heading, only a result. */
const ran = ({ output }: Outcome): string[] => [...new Set(output.match(/(?<=^[▶✔] )(src|test)\/\S+/gm))];

test("failures name the lines of the sources", async () => {
  const { status, output } = await run(["src/passes.test.ts", "src/fails.test.ts", "src/throws.test.ts"]);
  equal(status, 1);
  match(output, /^ℹ pass 1$/m);
  match(output, /^ℹ fail 2$/m);
  match(output, /^test at src\/fails\.test\.ts:4:1$/m);
  match(output, /at .*src\/fails\.test\.ts:5:9\)/);
  match(output, /^test at src\/throws\.test\.ts:/m);
  match(output, /at .*src\/throws\.test\.ts:2:7\b/);
});

test("the suffix of a file decides its tier, and the slowest files are listed before the count", async () => {
  const files = ["src/passes.test.ts", "src/slow.long.test.ts"] as const;
  const [quick, long, both] = await Promise.all([
    run(files, { args: [] }),
    run(files, { args: ["--long"] }),
    run(files, { args: ["--all", "--long"] }),
  ]);
  deepEqual([quick, long, both].map(ran), [[files[0]], [files[1]], files]);
  match(both.output, /^Slowest files:\n( +\d+\.\d s {2}src\/\S+\n){2}\nℹ tests 2$/m);
});

test("heavy files run with --all, in their folder, or if their area has changed", async () => {
  const [light, raft, queues] = [
    "src/passes.test.ts",
    "src/raft/heavy.test.ts",
    "test/features/queues/heavy.test.ts",
  ] as const;
  const long = "src/raft/slow.long.test.ts";
  const cases: readonly [RunOptions, readonly string[]][] = [
    [{ args: [] }, [light]],
    [{ args: ["--all"] }, [light, raft, queues]],
    [{ args: ["src/raft"] }, [raft]],
    [{ args: ["--long", "src/raft"] }, [long]],
    [{ args: ["--changed"], lastCommit: ["src/raft/log.ts"] }, [light]],
    [{ args: ["--changed", "HEAD~"], lastCommit: ["src/raft/log.ts"] }, [light, raft]],
    [{ args: ["--changed=HEAD~", "--long"], lastCommit: ["src/raft/log.ts"] }, [long]],
    [{ args: ["--changed", "HEAD~"], lastCommit: ["src/collections/queue/worker.ts"] }, [light, queues]],
    [{ args: ["--changed", "unknown"], lastCommit: ["src/raft/log.ts"] }, []],
  ];
  for (const [options, wanted] of cases) {
    const outcome = await run([light, raft, queues, long, "scripts/test-schedule.mjs"], options);
    deepEqual([outcome.status, ran(outcome).sort()], [wanted.length > 0 ? 0 : 2, wanted], `${options.args}`);
  }
});

test("the schedule starts slow files first, and runs a batch of long tests in one process", async () => {
  const timed = ["src/slow.long.test.ts", "src/quick.long.test.ts"] as const;
  const untimed = ["src/first.long.test.ts", "src/after.long.test.ts"] as const;
  for (const wanted of [timed, untimed]) {
    const outcome = await run([...wanted, "scripts/test-schedule.mjs"], { args: ["--long"] });
    deepEqual([outcome.status, ran(outcome)], [0, wanted]);
  }
});

test("a file fails if it exits early, if its hook throws, or if it changes a shared process", async () => {
  const hooked = await run(["src/hook.test.ts"]);
  equal(hooked.status, 1);
  match(hooked.output, /^ℹ fail 1$.*in a hook/ms);
  const exited = await run(["src/exits.test.ts"]);
  equal(exited.status, 1);
  match(exited.output, /^✖ src\/exits\.test\.ts did not finish$/m);
  const leaked = await run(["src/leaks.test.ts"]);
  equal(leaked.status, 1);
  match(leaked.output, /src\/leaks\.test\.ts did not restore Math\.random, performance\.now/);
});

test("a filter of Node does not hide a file that fails to load, and an unknown option is wrong usage", async () => {
  const files = ["src/passes.test.ts", "src/throws.test.ts"] as const;
  const [filtered, misspelled] = await Promise.all([
    run(files, { args: ["--test-name-pattern=neighbours"] }),
    run(files, { args: ["--lnog"] }),
  ]);
  deepEqual([filtered.status, misspelled.status], [1, 2]);
  match(filtered.output, /outside a test/);
});

test("a file that does not compile fails alone", async () => {
  const { status, output } = await run(["src/passes.test.ts", "src/broken.test.ts"]);
  equal(status, 1);
  match(output, /^ℹ pass 1$/m);
  match(output, /^ℹ fail 1$/m);
  match(output, /src\/broken\.test\.ts:1:6/);
});

for (const [signal, at, when] of [
  ["SIGINT", "mosaik-compiled-", "while it compiles"],
  ["SIGTERM", "mosaik-compiled-", "while it compiles"],
  ["SIGHUP", "mosaik-compiled-", "while it compiles"],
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
  match(output, /^tests run from their sources, because compiling them failed: ENOTDIR: .*package\.json/m);
});
