// Calls a store in a database of examples/own-store: own-store-calls.ts DATABASE FOLDER
// It writes a mark to descriptor 1 before each call, and another after the answer, so that a trace shows what happened between them.
import { writeSync } from "node:fs";
import { join } from "node:path";
import type { UniqueId } from "../../../src/identity/index.ts";
import { databaseStorage } from "../../../src/storage/index.ts";
import { DATABASES } from "../examples/own-databases.ts";

const GROUP = "group" as UniqueId;
const [name = "", folder = ""] = process.argv.slice(2);
const openDatabase = DATABASES.get(name);
if (openDatabase === undefined) throw new Error(`no such database: ${name}`);
const factory = databaseStorage(openDatabase(join(folder, "database")));

async function marked<T>(call: string, run: () => Promise<T>): Promise<T> {
  writeSync(1, `begin ${call}\n`);
  const answer = await run();
  writeSync(1, `end ${call}\n`);
  return answer;
}

const entry = (index: number) => ({ index, term: 1, kind: 1, data: Buffer.alloc(5_000, index) });
const store = await marked("open", () => factory.open(GROUP));
await marked("write", () => store.write({ hardState: { ...store.hardState, term: 1 }, entries: [entry(1), entry(2)] }));
await marked("append", () => store.append([entry(3), entry(4)]));
await marked("truncate", () => store.truncate(4));
const snapshot = await store.createSnapshot({ index: 2, term: 1, configuration: new Uint8Array(1) });
await snapshot.write(Buffer.alloc(100_000, 1));
await marked("seal", () => snapshot.seal());
await marked("save", () => snapshot.save());
await marked("prunePrefix", () => store.prunePrefix(2));
await marked("resetTo", () =>
  store.resetTo({ index: 9, term: 1, configuration: new Uint8Array(1), data: Buffer.alloc(9) }),
);
await marked("setAside", () => store.setAside("test"));
