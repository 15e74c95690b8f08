// Replaces a node's worker thread several times, as `nuxt dev` does, and opens files of its own meanwhile. Prints what went wrong.
import { once } from "node:events";
import { closeSync, existsSync, fstatSync, openSync, readdirSync, readlinkSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { Worker } from "node:worker_threads";
import type { WorkerNews } from "./worker-node.ts";

const [folder, script] = process.argv.slice(2) as [string, string];
/** If the tests run from their sources, a worker thread has to register tsx again. */
const loader = script.endsWith(".ts") ? `(await import("tsx/esm/api")).register();` : "";
const START = `(async () => { ${loader} await import(${JSON.stringify(pathToFileURL(script))}); })()`;
const ENDINGS = ["close", "terminate", "terminate"] as const;
/** For each store in each round. */
const WRITES_MIN = 30;
const acknowledged: string[] = [];
const [lostWrites, damagedFiles] = [new Set<string>(), new Set<string>()];

function nextNews<T extends WorkerNews["type"]>(worker: Worker, type: T, isLast = (): boolean => true) {
  return new Promise<WorkerNews & { type: T }>((resolve) =>
    worker.on("message", (news: WorkerNews) => news.type === type && isLast() && resolve(news as never)),
  );
}

function startNode(round: number) {
  const worker = new Worker(START, { eval: true, workerData: { dataDir: join(folder, "data"), round } });
  worker.on("message", (news: WorkerNews) => news.type === "acknowledged" && acknowledged.push(news.write));
  const isChecked = nextNews(worker, "found").then(({ writes }) => {
    for (const write of acknowledged) if (!writes.includes(write)) lostWrites.add(write);
  });
  return { worker, isChecked, isWaiting: nextNews(worker, "waiting") };
}

/** The files take the numbers of descriptors that the node has closed, even while `work` runs. They must stay open and empty. */
async function withOwnFiles(work: () => Promise<unknown>): Promise<void> {
  const files = new Map<number, { path: string; inode: number }>();
  const openOne = (): void => {
    if (files.size === 150) return;
    const path = join(folder, `own-${files.size}`);
    const file = openSync(path, "w");
    if (files.has(file)) damagedFiles.add(path);
    files.set(file, { path, inode: fstatSync(file).ino });
  };
  for (let count = 0; count < 50; count++) openOne();
  const timer = setInterval(openOne, 1);
  await work();
  clearInterval(timer);
  for (const [file, { path, inode }] of files) {
    try {
      const { ino, size } = fstatSync(file);
      if (ino !== inode || size > 0) damagedFiles.add(path);
      else closeSync(file);
    } catch {
      damagedFiles.add(path);
    }
  }
}

async function closeNode(worker: Worker): Promise<void> {
  worker.postMessage("close-groups");
  await nextNews(worker, "groups-closed");
  await withOwnFiles(() => {
    worker.postMessage("close");
    return once(worker, "exit");
  });
}

/** Only Linux lists them. */
function openFiles(): readonly string[] {
  if (process.platform !== "linux") return [];
  const links = readdirSync("/proc/self/fd").map((name) => `/proc/self/fd/${name}`);
  return links
    .filter(existsSync)
    .map((link) => readlinkSync(link))
    .filter((path) => path.startsWith(folder));
}

let node = startNode(0);
for (const [round, ending] of ENDINGS.entries()) {
  const { worker, isChecked } = node;
  await isChecked;
  // The successor must wait for the directory for as long as this thread can write to it.
  node = startNode(round + 1);
  await node.isWaiting;
  worker.postMessage("write");
  const hasEnough = (store: string): boolean => acknowledged.includes(`${store}/${round}/${WRITES_MIN}`);
  await nextNews(worker, "acknowledged", () => ["ledger", "map", "db"].every(hasEnough));
  await (ending === "close" ? closeNode(worker) : withOwnFiles(() => worker.terminate()));
}
await node.isChecked;
await closeNode(node.worker);
console.log(JSON.stringify({ lostWrites: [...lostWrites], damagedFiles: [...damagedFiles], leakedFiles: openFiles() }));
