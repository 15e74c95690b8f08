/** Replays the shop's commits on plain SQLite, which must give every result and every error that a caller saw. */
import { isDeepStrictEqual } from "node:util";
import { Sqlite } from "../../../system/sql-generator/reference/sqlite.ts";
import { RunViolation } from "../../invariants/index.ts";
import { READ_STOCK, SHOP_MIGRATION, type ShopRequest, type ShopTables, SOLD_OUT, type Step } from "./orders.ts";

/** @param requests - by id @throws RunViolation */
export function replay(requests: readonly ShopRequest[], { orders, stock }: ShopTables): void {
  const commits = orders.map(({ request }) => requests[request] as ShopRequest);
  checkOutcomes(requests, commits);
  const unexplained = new Set(requests.filter(({ outcome }) => outcome === "observed"));
  const sqlite = new Sqlite(SHOP_MIGRATION);
  const matches = (step: Step): boolean => {
    const result = resultOf(sqlite, step);
    return step.result === undefined || isDeepStrictEqual(step.result, result);
  };
  try {
    for (let count = 0; count <= commits.length; count++) {
      for (const request of unexplained) {
        if (!canFollow(request, commits, count)) continue;
        sqlite.run("BEGIN");
        if (request.steps.every(matches)) unexplained.delete(request);
        sqlite.rollBack();
      }
      const commit = commits[count];
      if (commit === undefined) break;
      if (!canFollow(commit, commits, count))
        throw new RunViolation("linearizability", `${describe(commit)} overtook an acknowledged order`);
      if (!commit.steps.every(matches))
        throw new RunViolation("transactions", `${describe(commit)} has different results as commit ${count + 1}`);
    }
    const [request] = unexplained;
    if (request !== undefined)
      throw new RunViolation("transactions", `${describe(request)} matches no committed state of its time`);
    if (!matches({ sql: READ_STOCK, params: [], result: stock.map(({ units }) => [units]) }))
      throw new RunViolation("transactions", "the final stock differs from that of the replay");
  } finally {
    sqlite.close();
  }
}

function checkOutcomes(requests: readonly ShopRequest[], commits: readonly ShopRequest[]): void {
  const applied = new Set(commits);
  if (applied.size < commits.length) throw new RunViolation("exactly-once", "an order was applied twice");
  for (const request of requests) {
    if (request.outcome === "unknown" || applied.has(request) === (request.outcome === "committed")) continue;
    throw new RunViolation("outcomes", `${describe(request)} ${applied.has(request) ? "was applied" : "is lost"}`);
  }
}

/** True if real time allows that the request saw exactly the first `count` commits. */
function canFollow(request: ShopRequest, commits: readonly ShopRequest[], count: number): boolean {
  const precedes = (first: ShopRequest, second: ShopRequest): boolean =>
    first.outcome !== "unknown" && first.endedAt < second.startedAt;
  return !commits.some((commit, at) => (at < count ? precedes(request, commit) : precedes(commit, request)));
}

function resultOf(sqlite: Sqlite, { sql, params }: Step): Step["result"] {
  try {
    return sqlite.run(sql, params).rows.map((row) => row.map(Number));
  } catch (error) {
    if ((error as { code?: string }).code === "SQLITE_CONSTRAINT_CHECK") return SOLD_OUT;
    throw error;
  }
}

function describe({ id, node, outcome, steps }: ShopRequest): string {
  return `request ${id} on ${node} (${outcome}: ${JSON.stringify(steps)})`;
}
