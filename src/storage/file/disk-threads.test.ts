import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { closeSync, constants, mkdtempSync, openSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { Worker } from "node:worker_threads";
import { type Env, realEnv } from "../../env/index.ts";
import { hash } from "../../identity/index.ts";
import { fileStorageFactory } from "./data-directory.ts";
import { DiskThreads, type StartThread, startThread } from "./disk-threads.ts";
import { JobSlots } from "./job-slots.ts";
import { onNodePool, realFileSystem } from "./real-file-system.ts";
import type { SystemCall } from "./system-calls.ts";
import { THREAD_PROGRAM } from "./thread-program.ts";

function setUp(t: TestContext, start: StartThread = startThread, env: Env = realEnv()) {
  const folder = mkdtempSync(join(tmpdir(), "mosaik-threads-"));
  const workers: Worker[] = [];
  const pooled = new Set<string>();
  const threads = new DiskThreads(
    env,
    (job) => {
      for (const [name] of job.calls) pooled.add(name);
      return onNodePool(job);
    },
    (data) => {
      workers.push(start(data));
      return workers.at(-1) as Worker;
    },
  );
  t.after(async () => {
    await threads.close();
    rmSync(folder, { recursive: true, force: true });
  });
  return { folder, threads, workers, pooled, files: realFileSystem(threads.run) };
}

test("a store uses Node's pool only to delete files", async (t) => {
  const { folder, files, pooled } = setUp(t);
  const factory = fileStorageFactory(realEnv(), files, folder);
  const data = new Uint8Array(1_500_000).map((_, at) => at % 251);
  const store = await factory.open(hash("group"));
  await store.write({ hardState: { term: 1, votedFor: undefined } });
  await store.append([{ index: 1, term: 1, kind: 1, data }]);
  await store.resetTo({ index: 5, term: 1, configuration: new Uint8Array(0), data });
  await store.append([{ index: 6, term: 1, kind: 1, data }]);
  await store.close();
  const reopened = await factory.open(hash("group"));
  equal(Buffer.compare((await reopened.get(6))?.data ?? Buffer.of(), data), 0);
  await reopened.close();
  deepEqual([...pooled], ["unlink"]);
});

test("errors keep their code and path, and more jobs than slots all finish", async (t) => {
  const { folder, files, pooled } = setUp(t);
  const path = join(folder, "missing ü");
  await rejects(files.open(path, "read"), { code: "ENOENT", syscall: "open", path });
  const file = await files.open(path, "create");
  const numbers = Array.from({ length: 250 }, (_, at) => at);
  await Promise.all(numbers.map((at) => file.write(Uint8Array.of(at), at)));
  const found = new Uint8Array(300);
  deepEqual([...found.subarray(0, await file.read(found, 0))], numbers);
  await file.close();
  equal(pooled.size, 0);
});

test("a job that hangs does not stop the others, nor do any number of bulk jobs", async (t) => {
  const { folder, threads, files } = setUp(t);
  // Opening a named pipe for reading hangs in the kernel until a writer opens it, as a call on a stuck disk would.
  const path = join(folder, "pipe");
  execFileSync("mkfifo", [path]);
  const hang: SystemCall = ["open", path, "r", 0];
  const hanging = [false, true, true, true, true, true].map((isBulk) => threads.run({ calls: [hang], isBulk }));
  const file = await files.open(join(folder, "log"), "create");
  equal(await file.writeAndSync(Uint8Array.of(1), 0, true), "here");
  await file.close();
  const writer = openSync(path, constants.O_RDWR);
  for (const descriptor of [...(await Promise.all(hanging)), writer]) closeSync(descriptor as number);
});

test("a thread that dies fails the job that it was running, and a new one takes over the queue", async (t) => {
  const exitOnSync = 'require("node:fs").fdatasyncSync = () => process.exit(1);';
  const { folder, files, pooled } = setUp(t, (workerData) =>
    workerData.id === 1
      ? new Worker(exitOnSync + THREAD_PROGRAM, { eval: true, workerData, execArgv: [], trackUnmanagedFds: false })
      : startThread(workerData),
  );
  const file = await files.open(join(folder, "log"), "create");
  const [write, names] = [file.writeAndSync(Uint8Array.of(1), 0), files.list(folder)];
  await rejects(write, { code: "EIO", path: file.path });
  deepEqual(await names, ["log"]);
  await file.writeAndSync(Uint8Array.of(1), 0);
  await file.close();
  equal(pooled.size, 0);
});

const FAILURES: Readonly<Record<string, StartThread>> = {
  "cannot be created": () => {
    throw new Error("threads are not allowed");
  },
  "fails while it starts": () => new Worker("throw new Error('no shared memory')", { eval: true, execArgv: [] }),
};
for (const [name, start] of Object.entries(FAILURES)) {
  test(`Node's pool takes over if a thread ${name}`, async (t) => {
    const { folder, files, workers, pooled } = setUp(t, start);
    const file = await files.open(join(folder, "log"), "create");
    equal(await file.writeAndSync(Uint8Array.of(1), 0, true), "here");
    await file.close();
    ok(pooled.has("fdatasync") && pooled.has("close"));
    ok(workers.length <= 1, "it does not retry for each job");
  });
}

/**
 * Runs file operations one after the other while each tick takes `tickMs` on the clock, and counts the ticks in which
 * one finished.
 */
async function ticksFor(t: TestContext, operations: number, tickMs: number): Promise<number> {
  let ticks = 0;
  const env = realEnv();
  const clock = { ...env.clock, monotonicUs: () => ticks * tickMs * 1_000 };
  const { folder, threads } = setUp(t, startThread, { ...env, clock });
  const tick = (): void => {
    ticks++;
    immediate = setImmediate(tick);
  };
  let immediate = setImmediate(tick);
  const used = new Set<number>();
  for (let i = 0; i < operations; i++) {
    await threads.run({ calls: [["stat", folder]] });
    used.add(ticks);
  }
  clearImmediate(immediate);
  return used.size;
}

test("many operations share a tick if ticks are long, and otherwise the event loop is never blocked", async (t) => {
  const { blockUntilDone } = JobSlots.prototype;
  // Without a limit on each wait, the result does not depend on the speed of this host.
  const blocks = t.mock.method(JobSlots.prototype, "blockUntilDone", function (this: JobSlots, seen: number) {
    return blockUntilDone.call(this, seen, Number.POSITIVE_INFINITY);
  });
  await ticksFor(t, 30, 0);
  equal(blocks.mock.callCount(), 0);
  const ticks = await ticksFor(t, 30, 500);
  ok(ticks < 10, `${ticks} ticks`);
});
