/**
 * History runs: a group of collections forms, and then starts a new history by a restore, by `recover`, or by a restart of all in-memory members.
 * The clients and invariants are those of the collections runs.
 */
export { runHistories } from "./run.ts";
