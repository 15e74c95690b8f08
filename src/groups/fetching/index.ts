/** Non-voters fetch committed entries from other members, so that they put no load on the leader. */

export { LeaderHints } from "./leader-hints.ts";
export { LogFetcher } from "./log-fetcher.ts";
export { committedLogOf, LogServer } from "./log-server.ts";
