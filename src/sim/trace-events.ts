import { mkdirSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import type { TimelineItem } from "./timeline.ts";

interface Thread {
  readonly tid: number;
  readonly track: string;
  freeUs: number;
}

/** Writes a timeline in the Trace Event format, which Perfetto and Chrome's Performance panel open. */
export function writeTraceEvents(path: string, items: readonly TimelineItem[]): void {
  const lines = Array.from(traceEventsOf(items), (event) => JSON.stringify(event));
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, `{"traceEvents":[\n${lines.join(",\n")}\n]}\n`);
}

/**
 * A node becomes a process, and its tracks become threads. Viewers drop spans that overlap within a thread, so a track
 * may need several.
 */
function* traceEventsOf(items: readonly TimelineItem[]): Iterable<object> {
  const nodes = new Map<string, { readonly pid: number; readonly threads: Thread[] }>();
  let lastId = 0;
  for (const { node, track, name, startUs, endUs, outcome } of items.toSorted((a, b) => a.startUs - b.startUs)) {
    const { pid, threads } = nodes.get(node) ?? { pid: ++lastId, threads: [] as Thread[] };
    if (!nodes.has(node)) {
      nodes.set(node, { pid, threads });
      yield metadata("process_name", pid, 0, node);
    }
    let thread = threads.find((one) => one.track === track && one.freeUs <= startUs);
    if (thread === undefined) {
      thread = { tid: ++lastId, track, freeUs: 0 };
      threads.push(thread);
      // Chrome shows only the names of threads.
      yield metadata("thread_name", pid, thread.tid, `${node}: ${track}`);
    }
    thread.freeUs = endUs ?? startUs;
    const label = outcome === undefined || outcome === "ok" ? name : `${name} (${outcome})`;
    const phase = endUs === undefined ? { ph: "I", s: "t" } : { ph: "X", dur: endUs - startUs };
    yield { name: label, cat: track, ts: startUs, ...phase, pid, tid: thread.tid, args: { outcome } };
  }
}

function metadata(kind: string, pid: number, tid: number, name: string): object {
  return { name: kind, cat: "__metadata", ph: "M", ts: 0, pid, tid, args: { name } };
}
