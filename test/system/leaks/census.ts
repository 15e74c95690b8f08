// Counts what this process holds after garbage collection.
import { readdirSync } from "node:fs";
import { Session } from "node:inspector";
import { json } from "node:stream/consumers";
import { setImmediate } from "node:timers/promises";
import { getHeapSnapshot } from "node:v8";
import { gc } from "../../support/gc.ts";

export type Census = Map<string, number>;

interface HeapSnapshot {
  readonly snapshot: { meta: { node_fields: string[]; node_types: [string[]]; edge_types: [string[]] } };
  readonly nodes: readonly number[];
  /** Three numbers each: the type, the name and the target. */
  readonly edges: readonly number[];
  readonly strings: readonly string[];
}

const FIELDS_IN_PATH = 3;
/** What V8 adds while it optimizes. */
const UNCOUNTED_TYPES = ["code", "object shape", "hidden", "number"];
/** Recent digests, samples and stale expiry times reach their limits only after the test. `groupBytes` lists the stores on the disk. */
const BOUNDED = /\.(#digests|#notes|#samples|#pages|groupBytes)$/;

async function collectGarbage(): Promise<void> {
  // Finalizers run in a later tick, and V8 frees buffers in the background until the next collection.
  for (let pass = 0; pass < 3; pass++) await setImmediate().then(() => gc());
}

export async function bufferKiB(): Promise<number> {
  await collectGarbage();
  return process.memoryUsage().arrayBuffers >> 10;
}

export async function takeCensus(): Promise<Census> {
  indexSourceLines();
  await collectGarbage();
  return new Map([
    ["descriptors", readdirSync("/dev/fd").length],
    ...countObjects((await json(getHeapSnapshot())) as HeapSnapshot),
  ]);
}

/** Without the debugger's index, a snapshot in Node 20 scans the source for the line of each function, which can take a minute. */
function indexSourceLines(): void {
  const session = new Session();
  session.connect();
  session.post("Debugger.enable");
  session.disconnect();
}

/**
 * Counts objects and buffers by the last fields on the shortest path that retains them. That names the cause of a leak, and keeps
 * a log that shrinks from hiding it. The shortest path can differ between snapshots, so objects are also counted by their last field alone.
 */
function countObjects({ snapshot: { meta }, nodes, edges, strings }: HeapSnapshot): Census {
  const [width, edgeCountAt] = [meta.node_fields.length, meta.node_fields.indexOf("edge_count")];
  const [nameAt, sizeAt] = [meta.node_fields.indexOf("name"), meta.node_fields.indexOf("self_size")];
  const firstEdges = [0];
  for (let at = edgeCountAt; at < nodes.length; at += width)
    firstEdges.push((firstEdges.at(-1) as number) + 3 * (nodes[at] as number));
  const counts: Census = new Map();
  const add = (key: string, count: number): unknown => counts.set(key, (counts.get(key) ?? 0) + count);
  const paths = new Array<string | undefined>(firstEdges.length).fill("", 0, 1);
  const queue = [0];
  for (const node of queue) {
    const path = paths[node] as string;
    const type = meta.node_types[0][nodes[node * width] as number] as string;
    if (type === "code" || BOUNDED.test(path)) continue;
    if (path !== "" && !UNCOUNTED_TYPES.includes(type)) {
      add(path, 1);
      add(`any ${path.slice(path.lastIndexOf(".") + 1)}`, 1);
    }
    if (type === "native" && strings[nodes[node * width + nameAt] as number] === "system / JSArrayBufferData")
      add(`KiB of buffers in ${path}`, (nodes[node * width + sizeAt] as number) / 1_024);
    for (let at = firstEdges[node] as number; at < (firstEdges[node + 1] as number); at += 3) {
      const edgeType = meta.edge_types[0][edges[at] as number];
      const target = (edges[at + 2] as number) / width;
      if (edgeType === "weak" || paths[target] !== undefined) continue;
      const isField = edgeType === "property" || edgeType === "context";
      paths[target] = isField ? extendPath(path, strings[edges[at + 1] as number] as string) : path;
      queue.push(target);
    }
  }
  return counts;
}

/** The numbered keys of a dictionary and the links of a list must not each get their own path. */
function extendPath(path: string, name: string): string {
  const fields = path.split(".");
  const field = name.replace(/[\d.]+/g, "N");
  return fields.includes(field) ? path : [...fields, field].slice(-FIELDS_IN_PATH).join(".");
}
