// Writes to a data directory while Node's thread pool is blocked, and closes nothing. Its pool must have one thread.
import { closeSync, constants, open, openSync, writeSync } from "node:fs";
import { realEnv } from "../../../src/env/index.ts";
import { hash } from "../../../src/identity/index.ts";
import { DiskThreads } from "../../../src/storage/file/disk-threads.ts";
import { fileStorageFactory } from "../../../src/storage/file/index.ts";
import { onNodePool, realFileSystem } from "../../../src/storage/file/real-file-system.ts";

const [folder, pipe] = process.argv.slice(2) as [string, string];
const files = realFileSystem(new DiskThreads(realEnv(), onNodePool).run);
const store = await fileStorageFactory(realEnv(), files, folder).open(hash("group"));

// Opening a named pipe for reading blocks until it has a writer.
open(pipe, "r", () => {});
await store.write({ hardState: { term: 1, votedFor: undefined } });
await store.append([{ index: 1, term: 1, kind: 1, data: new Uint8Array(2_000_000) }]);
const writer = openSync(pipe, constants.O_RDWR);
await new Promise((resolve) => open(pipe, "r", resolve));
closeSync(writer);

// From here on, only the write keeps the process alive.
writeSync(1, `stored ${await store.append([{ index: 2, term: 1, kind: 1, data: new Uint8Array(1) }])}\n`);
