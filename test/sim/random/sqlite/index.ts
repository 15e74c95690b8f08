/**
 * Database runs: whole nodes with one SQLite database that holds a bank.
 *
 * - `plan.ts` draws the plan of a seed, and `run.ts` plays it. `members.ts` starts the nodes and injects the faults.
 * - `episodes.ts` has the faults of the database's file.
 * - `rollout.ts` mixes today's code with that of a release.
 * - `bank.ts` has the SQL, and `teller.ts` is a program on one node that uses it. `extras.ts` adds large writes and altered columns.
 * - `shop.ts` sends rushes of the conflicting requests in `orders.ts`, and `replay.ts` checks them on plain SQLite.
 * - `shipments.ts` turns each transfer and order into a job through the outbox.
 * - `ledger.ts` records what the tellers saw, and checks it against the final state.
 * - `liveness.ts` ends the run with a dead holder of the writer lock, and with bare majorities.
 */
export { runSqlite } from "./run.ts";
