/** Compares sessions on mosaik with the same sessions on SQLite. */
import { isDeepStrictEqual } from "node:util";
import { type Cluster, withCluster } from "./cluster.ts";
import { drive } from "./drive.ts";
import { KNOWN } from "./known.ts";
import { type Expectation, expectationOf } from "./reference/index.ts";
import { ANY } from "./reference/sqlite.ts";
import type { Observation, Session } from "./types.ts";

type Difference = { expected: Observation | undefined; actual: Observation | undefined };
export type Failure = Difference & { session: Session };

export interface Comparison {
  readonly failures: Failure[];
  /** The name of each known difference, once for each session that met it. */
  readonly known: string[];
}

/** Runs the sessions in order on one cluster, until `failuresMax` of them have failed. */
export async function compare(sessions: readonly Session[], failuresMax = sessions.length): Promise<Comparison> {
  const expectations: Expectation[] = [];
  for (const session of sessions) expectations.push(await expectationOf(session));
  const { failures, known }: Comparison = { failures: [], known: [] };
  let session = sessions[0]!;
  try {
    await withCluster(session.seed, async (cluster) => {
      for (const expectation of expectations) {
        session = expectation.session;
        const met = new Set(expectation.departures);
        const difference = await findDifference(cluster, expectation, met);
        known.push(...met);
        if (difference !== undefined) failures.push({ session, ...difference });
        if (failures.length === failuresMax) return;
      }
    });
  } catch (error) {
    const message = String((error as Error).cause ?? error);
    const what = "the simulation";
    failures.push({ session, expected: { what }, actual: { what, error: { code: "failed", message } } });
  }
  return { failures, known };
}

/** Returns the first unknown difference, and adds the known ones to `met`. */
async function findDifference(
  cluster: Cluster,
  { session, observations, dump }: Expectation,
  met: Set<string>,
): Promise<Difference | undefined> {
  await cluster.reset();
  const seen = await drive(session, cluster.systemOf(session));
  for (let at = 0; at < Math.max(observations.length, seen.length); at++) {
    const [expected, actual] = [observations[at], seen[at]];
    if (expected === undefined || actual?.what !== expected.what) return { expected, actual };
    if (isSame(expected, actual)) continue;
    const known = KNOWN.find(({ matches }) => matches(expected, actual, seen.slice(0, at)));
    if (known === undefined) return { expected, actual };
    met.add(known.name);
    if (known.isFinal) return undefined;
  }
  for (const [at, db] of cluster.members.entries()) {
    const what = `the tables of member ${at}`;
    const { rows } = await db.query(dump.sql, [], { arrays: true });
    if (!isDeepStrictEqual(rows, dump.rows))
      return { expected: { what, value: dump.rows }, actual: { what, value: rows } };
  }
  return undefined;
}

function isSame(expected: Observation, { value, error }: Observation): boolean {
  if (expected.error === undefined || error === undefined)
    return expected.error === error && isDeepStrictEqual(expected.value, value);
  const { code, message } = expected.error;
  return (
    (code === ANY || code === error.code) &&
    (message === ANY || error.message.toLowerCase().includes(message.toLowerCase()))
  );
}
