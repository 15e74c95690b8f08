/** Exchanges files with the `sqlite3` shell, which must be installed. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { MemoryFiles } from "../../../src/sqlite/file/memory-files.ts";
import { HEADER, TRAILER_BYTES } from "../../../src/sqlite/sql/pages.ts";
import { commandAt, DATA, FILLED, FragileFiles, nextRound, ROUNDS, TestEngine } from "./engine-kit.ts";

const folder = mkdtempSync(join(tmpdir(), "mosaik-shell-"));
const path = join(folder, "file.sqlite");
after(() => rmSync(folder, { recursive: true }));

const shell = (...args: string[]): string => execFileSync("sqlite3", [path, ...args], { encoding: "utf8" }).trim();
const ROWS = `CREATE TABLE t (text); INSERT INTO t (rowid, text) VALUES (7, printf('%.9000c', 'x')), (90, 'tea'), (91, 'gone');
  DELETE FROM t WHERE rowid = 91; CREATE VIRTUAL TABLE words USING fts5(body); INSERT INTO words VALUES ('green tea');`;

function fileOf(...commands: string[]): Buffer {
  rmSync(path, { force: true });
  shell(...commands);
  return readFileSync(path);
}

function imported(bytes: Uint8Array): { engine: TestEngine; defect: string | undefined; left: readonly string[] } {
  const files = new MemoryFiles();
  const engine = new TestEngine(files);
  engine.call("receive", 1, 0, bytes, false);
  const defect = engine.call("import", 1, "h");
  return { engine, defect, left: files.list() };
}

test("a backup opens alone and read-only, and can be imported after an edit", () => {
  const source = new TestEngine(new MemoryFiles()).expect().push(...FILLED);
  writeFileSync(path, source.backup());
  assert.equal(
    shell("-readonly", "PRAGMA integrity_check; PRAGMA journal_mode; SELECT count(*) FROM t"),
    "ok\ndelete\n20",
  );
  assert.deepEqual(readdirSync(folder), ["file.sqlite"]);
  shell("UPDATE t SET text = 'edited' WHERE id = 20");
  const { engine, defect } = imported(readFileSync(path));
  assert.equal(defect, undefined);
  assert.deepEqual(engine.expect(0).rows("SELECT text FROM t WHERE id = 20"), [["edited"]]);
});

test("a member's file has all rows after a clean stop, and `VACUUM INTO` makes a running member's file importable", () => {
  const files = new FragileFiles();
  const engine = new TestEngine(files).expect().push(...FILLED);
  engine.call("flush");
  engine.push(nextRound(3));
  writeFileSync(path, files.bytesOf(DATA));
  const copy = join(folder, "copy.sqlite");
  shell(`VACUUM INTO '${copy}'`);
  assert.deepEqual(imported(readFileSync(copy)).engine.expect(0).rows(ROUNDS), [[0, 20]]);
  engine.call("finish");
  writeFileSync(path, files.bytesOf(DATA));
  assert.equal(shell(`PRAGMA integrity_check; ${ROUNDS}`), "ok\n1|20");
});

for (const setting of [
  "PRAGMA page_size=512",
  "PRAGMA page_size=65536",
  "PRAGMA page_size=8192; PRAGMA journal_mode=WAL",
  "PRAGMA auto_vacuum=FULL",
  ".filectrl reserve_bytes 32",
]) {
  test(`a file with \`${setting}\` keeps its rows and rowids`, () => {
    const { engine, defect } = imported(fileOf(setting, ROWS));
    assert.equal(defect, undefined);
    engine.expect(0).push(commandAt(1, "INSERT INTO t VALUES ('new')"));
    assert.deepEqual(engine.rows("SELECT rowid, length(text) FROM t")?.flat(), [7, 9_000, 90, 3, 91, 3]);
    assert.deepEqual(engine.rows("SELECT body FROM words('tea')"), [["green tea"]]);
    writeFileSync(path, engine.backup());
    assert.equal(shell("PRAGMA integrity_check; PRAGMA page_size; PRAGMA auto_vacuum"), "ok\n4096\n0");
    assert.equal(readFileSync(path)[HEADER.reserved], TRAILER_BYTES);
  });
}

test("an unusable file gets a clear error, and leaves nothing behind", () => {
  const indexed = fileOf(ROWS, "CREATE INDEX by_text ON t (text)");
  const wrongIndex = Buffer.from(indexed);
  wrongIndex.write("pea", wrongIndex.indexOf("tea"));
  const cases: [Uint8Array, RegExp][] = [
    [fileOf("PRAGMA encoding='UTF-16le'", ROWS), /UTF-16: convert it/],
    [indexed.subarray(0, -100), /truncated/],
    [indexed.subarray(0, -4_096), /malformed/],
    [Buffer.from(indexed).fill(0xaa, 4_096, 8_192), /corrupt|malformed/],
    [wrongIndex, /corrupt: .*by_text/],
  ];
  for (const [bytes, expected] of cases) {
    const { defect, left } = imported(bytes);
    assert.match(defect ?? "", expected);
    assert.deepEqual(left, []);
  }
});
