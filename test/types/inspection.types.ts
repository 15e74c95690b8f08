// What the compiler must infer from schemas, and what it must reject. Checked by tsc; nothing here runs.
import type { GroupReport } from "../../src/inspection/node-report.ts";

export const hidden: GroupReport = { id: "", state: "online", voters: 1, votersConnected: 1 };
export const explicit: GroupReport = { ...hidden, lag: undefined };
// @ts-expect-error a field without `optional` is required
export const incomplete: GroupReport = { id: "", state: "online", voters: 1 };
// @ts-expect-error a field has the type of its schema
export const mistyped: GroupReport = { ...hidden, lag: "1" };
// @ts-expect-error fields are read-only
hidden.voters = 2;
