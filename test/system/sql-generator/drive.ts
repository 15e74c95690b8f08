/** Runs a session. The same code drives mosaik and the reference. */
import { LibsqlDriver } from "./drive-libsql.ts";
import { labelOf, READ_WATCHED, Recorder, resultOf, scriptOf } from "./recorder.ts";
import type {
  Batch,
  Callback,
  ConnectionStep,
  DatabaseStep,
  Observation,
  Pair,
  Query,
  Scope,
  Session,
  System,
  Target,
} from "./types.ts";

type Context = { system: System; recorder: Recorder; hasTypes: boolean };

/** Drops an error that has been recorded. */
const ignore = (): void => {};

export async function drive(session: Session, system: System): Promise<Observation[]> {
  const recorder = new Recorder();
  const context = { system, recorder, hasTypes: session.hasTypes };
  if (session.kind === "connection") await driveConnection(session.steps, context);
  else if (session.kind === "database") await driveDatabase(session.steps, context);
  else await new LibsqlDriver(system, recorder).run(session.steps);
  return recorder.observations;
}

function call(target: Target, step: Query | Batch, { recorder, hasTypes }: Context): Promise<void> {
  const options = { arrays: true, types: hasTypes };
  if (step.do === "query") {
    const { sql, params } = step.statement;
    return recorder.observe(sql, async () => resultOf(sql, await target.query(sql, params, options), hasTypes));
  }
  const pairs = step.statements.map(({ sql, params }): Pair => [sql, params]);
  return recorder.observe(`batch ${labelOf(step.statements)}`, async () => {
    const tables = await target.batch(pairs, options);
    return tables.map((table, at) => resultOf(step.statements[at]!.sql, table, hasTypes));
  });
}

async function driveConnection(steps: ConnectionStep[], context: Context): Promise<void> {
  const { system, recorder } = context;
  let connection = system.connect();
  const run = async (step: ConnectionStep): Promise<unknown> => {
    switch (step.do) {
      case "together":
        return Promise.all(step.steps.map(run));
      case "disturb":
        if (step.how === "conflict") await connection.query(READ_WATCHED).catch(ignore);
        return system.disturb(step.how);
      case "reconnect":
        await connection.close();
        connection = system.connect();
        return undefined;
      case "script":
        return recorder
          .observe(`exec ${labelOf(step.statements)}`, () => connection.exec(scriptOf(step, system)))
          .catch(ignore);
      default:
        return call(connection, step, context).catch(ignore);
    }
  };
  for (const step of steps) {
    await run(step);
    recorder.add({ what: "isInTransaction", value: connection.isInTransaction });
  }
  await connection.close();
}

function awaitsOtherWrite(step: DatabaseStep): boolean {
  return step.do === "disturb" ? step.how === "write" : "steps" in step && step.steps.some(awaitsOtherWrite);
}

async function driveDatabase(steps: DatabaseStep[], context: Context): Promise<void> {
  const { system, recorder } = context;
  const pending: Promise<void>[] = [];
  const runCallback = async (tx: Scope, step: Callback): Promise<void> => {
    for (const inner of step.steps) await run(tx, inner).catch(inner.isCaught ? ignore : undefined);
    if (step.throws) throw new Error("the callback throws");
    for (const statement of step.unawaited) pending.push(call(tx, { do: "query", statement }, context).catch(ignore));
  };
  const run = async (scope: Scope, step: DatabaseStep): Promise<unknown> => {
    if (step.do === "disturb") return system.disturb(step.how);
    if (step.do === "together") return Promise.allSettled(step.steps.map((inner) => run(scope, inner)));
    if (step.do !== "transaction") return call(scope, step, context);
    const work = (tx: Scope): Promise<void> => {
      const callback = runCallback(tx, step);
      pending.push(callback);
      return callback;
    };
    // By default, a callback holds the writer lock, so it would wait for another member's write until its deadline.
    const options = scope === system.db && awaitsOtherWrite(step) ? { optimistic: true } : undefined;
    return recorder.observe("transaction", () => scope.transaction(work, options));
  };
  for (const step of steps) {
    await run(system.db, step).catch(ignore);
    // A transaction that fails as a whole waits neither for its callback nor for the calls that it did not await.
    while (pending.length > 0) await Promise.allSettled(pending.splice(0));
  }
}
