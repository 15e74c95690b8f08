/**
 * Checks the pages and indexes of a file to import. Builds of SQLite differ in results such as `round(2.675, 2)`, so an
 * index of computed values is rebuilt instead of checked. A stale entry would make a later write fail as if the file
 * were damaged, on all members.
 */
import { type PlainConnection, quoted, UnusableFile } from "./plain-connection.ts";

/** The column of an index that is an expression, and the values of `hidden` for generated columns. */
const [EXPRESSION, VIRTUAL, STORED] = [-2, 2, 3];
const COMPUTED_INDEXES = `SELECT t.name AS tableName, i.name FROM sqlite_schema t CROSS JOIN pragma_index_list(t.name) i
  WHERE t.type = 'table' AND t.rootpage > 0 AND (i.partial OR EXISTS (
    SELECT 1 FROM pragma_index_info(i.name) k LEFT JOIN pragma_table_xinfo(t.name) c USING (cid)
    WHERE k.cid = ${EXPRESSION} OR c.hidden IN (${VIRTUAL}, ${STORED})))`;
/**
 * An update computes all stored columns again, but changes only the indexes of those whose inputs it sets. So indexed
 * ones must be current.
 */
const RECOMPUTING_UPDATES = `SELECT printf('UPDATE OR ABORT "%w" SET "%w" = "%w"', tableName, first, first)
  FROM (SELECT DISTINCT tableName, (SELECT name FROM pragma_table_info(tableName) ORDER BY pk) AS first FROM (${COMPUTED_INDEXES}))
  WHERE EXISTS (SELECT 1 FROM pragma_table_xinfo(tableName) c, sqlite_schema i WHERE c.hidden = ${STORED} AND i.type = 'index'
    AND i.tbl_name = tableName AND (instr(lower(i.sql), lower(c.name)) OR EXISTS (
      SELECT 1 FROM pragma_index_info(i.name) k JOIN pragma_table_xinfo(tableName) g USING (cid) WHERE g.hidden > 0)))`;
/** The findings of `integrity_check` that are about pages, and those that name an index. */
const ABOUT_PAGES = /^\*\*\* in database|^row not in PRIMARY KEY order/;
const ABOUT_INDEX = /^index (.*) stores an imprecise|^(?:row|wrong #|non-unique)[^.]*? index (.*)$/s;
const DUMP_ADVICE = "if `sqlite3` finds no fault, copy it with `.dump`";
const FINDINGS_MAX = 2 ** 31 - 1;

/**
 * @param isBackup - its rows and full-text indexes are accepted as the database had them
 * @returns false if an index of computed values must be rebuilt
 * @throws UnusableFile
 */
export function checkIntegrity(db: PlainConnection, isBackup: boolean): boolean {
  let isCurrent = true;
  const computed = new Set(computedIndexesOf(db));
  for (const finding of db.values(`PRAGMA integrity_check(${FINDINGS_MAX})`)) {
    const match = ABOUT_INDEX.exec(finding);
    const index = match?.[1] ?? match?.[2];
    isCurrent &&= index === undefined;
    if (finding === "ok" || (index !== undefined && computed.has(index))) continue;
    if (isBackup && index === undefined && !ABOUT_PAGES.test(finding)) continue;
    const fix = /fts5/i.test(finding) ? "run its `rebuild` command, or drop it" : DUMP_ADVICE;
    throw new UnusableFile(`is corrupt: ${finding.split("\n", 2).join(" ")}: ${fix}`);
  }
  return isCurrent;
}

/** @throws UnusableFile - for example, if this build computes duplicates for a unique index */
export function rebuildComputedIndexes(db: PlainConnection): void {
  for (const name of computedIndexesOf(db))
    db.run(`REINDEX main.${quoted(name)}`, `has the index ${name}, which this build of SQLite cannot rebuild`);
}

/**
 * Computes indexed generated columns again. That can change rows, so it is not for backups. The indexes must match the
 * old values.
 *
 * @throws UnusableFile
 */
export function recomputeIndexedColumns(db: PlainConnection): void {
  const updates = db.run(RECOMPUTING_UPDATES);
  for (const sql of updates) db.run(sql, "has a generated column that this build of SQLite cannot compute again");
  if (updates.length > 0) rebuildComputedIndexes(db);
}

const computedIndexesOf = (db: PlainConnection): string[] => db.run(`SELECT name FROM (${COMPUTED_INDEXES})`);
