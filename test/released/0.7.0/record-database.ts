// The commands whose effect is new in version 3. They follow those that were recorded for 0.5.0 and 0.6.0.
import { type LogWriter, numbers, TEMPORARY } from "../0.5.0/record-database.ts";
import { writeAdditions as writeAdditionsOfVersion2 } from "../0.6.0/record-database.ts";

const CONNECTION = { protectsChildren: true };
const SCHEMA_CHANGES: Readonly<Record<string, readonly string[]>> = {
  "an altered type": ["ALTER TABLE parts ALTER COLUMN size TO size INT DEFAULT 1", "SELECT typeof(size) FROM parts"],
  "an altered column that a row violates": ["ALTER TABLE parts ALTER COLUMN size TO size INT CHECK (size > 9)"],
  "an altered column that is missing": ["ALTER TABLE parts ALTER COLUMN other TO other INT"],
  "a rebuild that keeps the children": [
    "CREATE TABLE new_kits (id INTEGER PRIMARY KEY, name TEXT)",
    "INSERT INTO new_kits (id) SELECT id FROM kits",
    "DROP TABLE kits",
    "ALTER TABLE new_kits RENAME TO kits",
    "SELECT * FROM parts",
  ],
  "a listing": ["SELECT name FROM sqlite_master WHERE type = 'table' ORDER BY name"],
  "inspecting pragmas": ["PRAGMA database_list", "PRAGMA auto_vacuum", "PRAGMA schema_version"],
  "a temporary table that is dropped": [...TEMPORARY.split("; "), "DROP TABLE old"],
  "a temporary table that is left": TEMPORARY.split("; "),
};

export function writeAdditions(writer: LogWriter): void {
  writer.write("a parent and its child", [
    "CREATE TABLE kits (id INTEGER PRIMARY KEY)",
    "CREATE TABLE parts (kit INT REFERENCES kits ON DELETE CASCADE, size TEXT)",
    "INSERT INTO kits VALUES (1)",
  ]);
  const insert = ["INSERT INTO parts VALUES (?, ?) RETURNING size", 1n, 5] as const;
  const sum = `CREATE TABLE sums AS ${numbers(5_000)} SELECT sum(i) FROM n`;
  // A late command of version 2 keeps the rules of that version.
  for (const version of [2, 3]) {
    writer.write(`a whole float at version ${version}`, [insert], { version, bindsFloats: true });
    for (const [name, statements] of Object.entries(SCHEMA_CHANGES))
      writer.write(`${name} at version ${version}`, statements, { ...CONNECTION, version });
    writer.write(`a schema change above its limit at version ${version}`, [sum], {
      ...CONNECTION,
      version,
      maxSteps: 2_000,
    });
  }
  writeAdditionsOfVersion2(writer);
}
