/** Runs the Raft core of one store: feeds it ticks and messages, persists its changes, and sends its messages. */
export { DiskSpace } from "./disk-space.ts";
export type { GroupMonitor, LeaderChoice, LogStart, MonitorSource } from "./group-monitor.ts";
export { type Draft, RaftDriver, type Timing } from "./raft-driver.ts";
export { sendRaft } from "./send-raft.ts";
export { isPeriodOver, TICK_MS, ticks, turnTicks } from "./ticks.ts";
