/**
 * History runs: a group of collections forms, and then starts a new history by a restore, by `recover`, or by a restart of all in-memory members.
 * The clients and invariants are those of the collections runs.
 *
 * Odd seeds are quorum-loss runs instead, in which `recover` and `autoRecover` race with each other and with the voters that return.
 */
export { runHistories } from "./run.ts";
