import { Timeline, type TimelineItem } from "../../../src/sim/timeline.ts";

const OF_NODE = /^(?:start|crash|leave|leader|clock|heal|deaf|change|propose|read|compact|fetched|fault \S+) (\S+)/;
const OF_WORLD = /^(?:cut|heal|calm)\b/;

/** The timeline of a Raft or gossip run. These runs have no whole nodes to observe, so it has an instant for each notable line of the trace. */
export function coreTimelineOf(trace: readonly string[], failure: string | undefined): readonly TimelineItem[] {
  let nowUs = 0;
  const timeline = new Timeline(() => nowUs);
  for (const line of trace) {
    nowUs = Number.parseInt(line, 10);
    const text = line.slice(line.indexOf(" ") + 1).trimEnd();
    const node = OF_NODE.exec(text)?.[1];
    if (node !== undefined || OF_WORLD.test(text)) timeline.mark(node ?? "sim", text);
  }
  if (failure !== undefined) timeline.mark("sim", failure);
  return timeline.items();
}
