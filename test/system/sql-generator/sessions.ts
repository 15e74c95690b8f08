/** Turns a seed into a session. */
import { Choices } from "./choices.ts";
import { type Statements, statementsOf } from "./statements.ts";
import type {
  Condition,
  ConnectionStep,
  DatabaseStep,
  Disturb,
  Disturbance,
  Entry,
  LibsqlCall,
  LibsqlStep,
  Pipeline,
  Query,
  Script,
  Session,
  Statement,
} from "./types.ts";

const KINDS = ["connection", "database", "client", "hrana"] as const;
/** `expire` is only for connections, because a libsql stream would expire along with its transaction. */
const SLOW: readonly Disturbance[] = ["write", "idle", "elect", "conflict", "conflict"];
/** Keeps the disturbances of a session below the 30 seconds of a transaction. */
const SLOW_MAX = 3;

const AFTER_LAST: Condition = { type: "ok", step: 1 };
const STILL_OPEN: Condition = { type: "and", conds: [AFTER_LAST, { type: "not", cond: { type: "is_autocommit" } }] };

const query = (statement: Statement): Query => ({ do: "query", statement });
const batch = (entries: Entry[]): LibsqlCall => ({ do: "batch", entries });
const pipeline = (...calls: LibsqlCall[]): Pipeline => ({ do: "pipeline", calls, closes: false });
const lastPipeline = (...calls: LibsqlCall[]): Pipeline => ({ do: "pipeline", calls, closes: true });
const fitsScript = (statements: Statement[]): boolean => statements.every(({ params }) => params === undefined);

export function sessionOf(seed: number): Session {
  const kind = KINDS[seed % KINDS.length]!;
  const choices = new Choices(seed);
  const { int, chance, list } = choices;
  const steps = new Steps(choices, statementsOf(choices, kind !== "database"));
  const common = { seed, member: int(0, 2), isReadOnly: kind !== "database" && chance(0.05), hasTypes: chance(0.5) };
  if (kind === "connection") return { ...common, kind, steps: steps.ofConnection() };
  if (kind === "database") return { ...common, kind, steps: list(1, 3, () => steps.ofDatabase(0)) };
  return { ...common, kind, steps: kind === "hrana" ? steps.ofHrana() : list(1, 3, () => steps.ofClient()).flat() };
}

class Steps {
  readonly #choices: Choices;
  readonly #sql: Statements;
  #slowCount = 0;

  constructor(choices: Choices, sql: Statements) {
    this.#choices = choices;
    this.#sql = sql;
  }

  ofConnection(): ConnectionStep[] {
    const { chance, weighted, runs } = this.#choices;
    const steps = runs(this.#mixedFlow(), 4).flatMap((run) =>
      weighted<ConnectionStep[]>(
        [6, () => run.map(query)],
        [fitsScript(run) ? 3 : 0, () => [this.#script(run)]],
        [1, () => [...run.map(query), { do: "batch", statements: this.#sql.several(1, 3) }]],
      ),
    );
    const grouped = runs(steps, 5).flatMap<ConnectionStep>((run) =>
      chance(0.3) ? { do: "together", steps: run } : run,
    );
    return this.#disturbed(grouped, [...SLOW, "expire"]).flatMap<ConnectionStep>((step) =>
      chance(0.01) ? [step, { do: "reconnect" }] : step,
    );
  }

  ofDatabase(depth: number): DatabaseStep {
    const { chance, weighted, list } = this.#choices;
    const calls = (min: number, max: number) =>
      list(min, max, () => ({ ...this.ofDatabase(depth + 1), isCaught: chance(0.75) }));
    const transaction = (): DatabaseStep => ({
      do: "transaction",
      steps: this.#disturbed(calls(1, depth === 0 ? 6 : 3), ["write"]),
      unawaited: chance(0.1) ? this.#sql.several(1, 2) : [],
      throws: chance(0.2),
    });
    return weighted<DatabaseStep>(
      [depth === 0 ? 3 : 12, () => query(this.#sql.any())],
      [2, () => ({ do: "batch", statements: this.#sql.several(1, 4) })],
      [depth === 0 ? 8 : depth < 4 ? 2.5 : 0, transaction],
      [depth > 0 && depth < 3 ? 1.5 : 0, () => ({ do: "together", steps: calls(2, 3) })],
    );
  }

  /** Makes one stream like those of `execute`, `batch`, `migrate`, `executeMultiple` or `transaction` in `@libsql/client`. */
  ofClient(): LibsqlStep[] {
    const { pick, chance, weighted, runs, list } = this.#choices;
    const sql = this.#sql;
    const begin = chance(0.15) ? sql.beginReadOnly() : sql.begin();
    const foreignKeys = (value: string): Entry => ({ statement: { sql: `PRAGMA foreign_keys=${value}` } });
    const migration = () => [foreignKeys("off"), ...this.#atomic(sql.begin(), sql.several(1, 4)), foreignKeys("on")];
    const transaction = (): LibsqlStep[] => {
      const inner = runs([begin, ...this.#flow(sql.any, 1), ...this.#flow(sql.any, 1)], 3).map((run) =>
        weighted(
          [5, () => pipeline(batch(this.#chain(run)))],
          [2, () => pipeline(...run.map(query))],
          [1, () => pipeline(...run.map(query), this.#script(list(1, 3, sql.inline)))],
        ),
      );
      const ending = chance(0.2) ? [] : [query(pick(sql.commit, sql.commit, sql.commit, sql.rollback)())];
      return [...this.#disturbed(inner, SLOW), lastPipeline(...ending)];
    };
    return weighted<LibsqlStep[]>(
      [3, () => [lastPipeline(query(sql.any()))]],
      [3, () => [lastPipeline(batch(this.#atomic(begin, chance(0.8) ? sql.several(1, 4) : this.#flow(sql.any, 1))))]],
      [1, () => [lastPipeline(batch(migration()))]],
      [2, () => [lastPipeline(this.#script(this.#flow(sql.inline)))]],
      [5, transaction],
    );
  }

  ofHrana(): LibsqlStep[] {
    const { chance, weighted, runs } = this.#choices;
    const sql = this.#sql;
    const entryOf = (statement: Statement): Entry => ({
      statement,
      condition: chance(0.6) ? this.#condition(0) : undefined,
    });
    const all = runs(this.#mixedFlow(), 5).flatMap((run) =>
      weighted<LibsqlCall[]>(
        [5, () => run.map((statement) => ({ ...query(statement), isStored: chance(0.1), isDescribed: chance(0.3) }))],
        [3, () => [batch(run.map(entryOf))]],
        [fitsScript(run) ? 2 : 0, () => [this.#script(run)]],
        [1, () => [batch(this.#atomic(sql.begin(), this.#flow(sql.any, 1))), ...run.map(query)]],
      ),
    );
    const steps = runs(all, 4).map(
      (calls): LibsqlStep =>
        calls.length === 1 && calls[0]?.do === "batch" && chance(0.5)
          ? { ...calls[0], do: "cursor" }
          : pipeline(...calls),
    );
    return this.#disturbed(steps, SLOW);
  }

  /** Makes statements with transactions and savepoints. Most are nested properly, and some are not. */
  #flow(next: () => Statement, depth = 0): Statement[] {
    const { pick, chance, weighted, list } = this.#choices;
    const sql = this.#sql;
    const inner = () => this.#flow(next, depth + 1);
    const inSavepoint = (name = sql.name()) => [
      sql.savepoint(name),
      ...inner(),
      ...(chance(0.4) ? [sql.rollbackTo(name)] : []),
      ...(chance(0.9) ? [sql.release(name)] : []),
    ];
    const ending = () =>
      weighted([6, () => [sql.commit()]], [2, () => [sql.rollback()]], [1, () => [sql.commit(), sql.rollback()]]);
    return list(1, 3, () =>
      weighted(
        [depth === 0 ? 4 : 12, () => [next()]],
        [
          depth === 0 ? 6 : 0,
          () => [chance(0.07) ? sql.beginReadOnly() : sql.begin(), ...inner(), ...inner(), ...ending()],
        ],
        [depth < 3 ? 2 : 0, inSavepoint],
        [0.5, () => [pick(sql.begin, sql.commit, sql.rollback, sql.savepoint, sql.release, sql.rollbackTo)()]],
      ),
    ).flat();
  }

  /** Makes a flow with few parameters, so that many of its runs can become scripts. */
  #mixedFlow(): Statement[] {
    return this.#flow(() => (this.#choices.chance(0.5) ? this.#sql.any() : this.#sql.inline()));
  }

  #script(statements: Statement[]): Script {
    const separator = this.#choices.pick(";", ";\n", ";\r\n", ";;", "; -- next; one\n", ";\n/* ; */\n");
    return { do: "script", statements, separator };
  }

  /** Makes each statement depend on the previous one. */
  #chain(statements: Statement[]): Entry[] {
    const condition = this.#choices.pick(AFTER_LAST, STILL_OPEN);
    return statements.map((statement, at) => (at === 0 ? { statement } : { statement, condition }));
  }

  #atomic(begin: Statement, statements: Statement[]): Entry[] {
    const fallback: Entry = { statement: this.#sql.rollback(), condition: { type: "not", cond: AFTER_LAST } };
    return [...this.#chain([begin, ...statements, this.#sql.commit()]), fallback];
  }

  #condition(depth: number): Condition {
    const { int, pick, weighted, list } = this.#choices;
    return weighted<Condition>(
      [6, () => ({ type: "ok", step: pick(1, 1, 1, 2) })],
      [1, () => ({ type: "error", step: int(1, 2) })],
      [1, () => ({ type: "is_autocommit" })],
      [depth < 2 ? 2 : 0, () => ({ type: "not", cond: this.#condition(depth + 1) })],
      [depth < 2 ? 1 : 0, () => ({ type: pick("and", "or"), conds: list(1, 2, () => this.#condition(depth + 1)) })],
    );
  }

  #disturbed<Step>(steps: Step[], slow: readonly Disturbance[]): (Step | Disturb)[] {
    const { pick, chance } = this.#choices;
    const how = () => (chance(0.2) && this.#slowCount++ < SLOW_MAX ? pick(...slow) : "read");
    return steps.flatMap<Step | Disturb>((step) => (chance(0.15) ? [step, { do: "disturb", how: how() }] : [step]));
  }
}
