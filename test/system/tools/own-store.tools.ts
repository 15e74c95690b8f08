// The stores of examples/own-store answer only when the disk has what they promise. A process that is killed cannot show it, since the system still
// has what it wrote. A trace of its system calls does.
import { deepEqual, equal } from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, realpathSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe, it } from "node:test";
import { program } from "../../support/program.ts";
import { DATABASES, hasSqlite } from "../examples/own-databases.ts";
import { tool } from "./programs.ts";
import { earlyAnswers, TRACED_CALLS } from "./syncs.ts";

const DEADLINE_MS = 120_000;
/** An answer that does not wait for the sync comes before it. The unit is a microsecond. */
const SLOW_SYNCS = "inject=fsync,fdatasync:delay_enter=50000";
/** Both databases re-create these files after a crash. */
const NOT_STORED = /\/lock\.mdb$|-shm$/;
const CALLS = ["open", "write", "append", "truncate", "seal", "save", "prunePrefix", "resetTo", "setAside"];

const root = realpathSync(mkdtempSync(join(tmpdir(), "mosaik-syncs-")));
after(() => rmSync(root, { recursive: true, force: true }));

describe(`a store answers after the sync${hasSqlite ? "" : ", without SQLite, which this Node lacks"}`, () => {
  for (const database of DATABASES.keys()) {
    it(database, () => {
      const folder = mkdtempSync(join(root, "store-"));
      const trace = join(root, `${database}.trace`);
      const { options, path } = program("test/system/tools/own-store-calls.ts");
      const tracing = ["-f", "--seccomp-bpf", "-y", "-o", trace, "-e", `trace=${TRACED_CALLS}`, "-e", SLOW_SYNCS];
      const command = [process.execPath, ...options, path, database, folder];
      const { status } = spawnSync(tool("strace").path, [...tracing, ...command], {
        stdio: ["ignore", "ignore", "inherit"],
        timeout: DEADLINE_MS,
      });
      equal(status, 0);
      const isStored = (file: string): boolean => file.startsWith(`${folder}/`) && !NOT_STORED.test(file);
      const answers = earlyAnswers(readFileSync(trace, "utf8"), isStored);
      deepEqual(answers, new Map(CALLS.map((call) => [call, ""])));
    });
  }
});

describe("a trace shows an answer that came", () => {
  const answerOf = (...lines: readonly string[]): string | undefined => {
    const marked = ['7 write(1</dev/null>, "begin x\\n", 8) = 8', ...lines, '7 write(1</dev/null>, "end x\\n", 6) = 6'];
    return earlyAnswers(marked.join("\n"), (path) => path === "/data").get("x");
  };
  const write = '8 pwrite64(5</data>, "a", 1, 0) = 1';

  it("after the sync", () => {
    equal(answerOf(write, "8 fsync(5</data>) = 0"), "");
    equal(answerOf(write, "8 fdatasync(5</data> <unfinished ...>", "8 <... fdatasync resumed>) = 0"), "");
    equal(answerOf('8 openat(AT_FDCWD</>, "/data", O_WRONLY|O_DSYNC) = 5</data>', write), "");
  });

  it("without a sync, before its end, or after a sync that began too early or failed", () => {
    const early = `not synced: ${write.slice(2)}`;
    equal(answerOf(write), early);
    equal(answerOf(write, "8 fsync(5</data> <unfinished ...>"), early);
    equal(answerOf("9 fsync(5</data> <unfinished ...>", write, "9 <... fsync resumed>) = 0"), early);
    equal(answerOf(write, "8 fsync(5</data>) = -1 EIO (Input/output error)"), early);
    equal(answerOf(write, "8 fsync(6</other>) = 0"), early);
  });

  it("without a write", () => {
    equal(answerOf("8 fsync(5</data>) = 0"), "nothing was written");
  });
});
