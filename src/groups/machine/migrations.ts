import { badOption, checkNotPromise, checkSynchronous, kindOf } from "../../env/index.ts";
import { withoutClockOrRandom } from "./deterministic-globals.ts";
import { kindOf as plainKindOf } from "./plain/plain-kinds.ts";

/**
 * By version, a function that converts the previous shape of the state. It changes the state in place, or returns a new
 * one.
 */
// biome-ignore lint/suspicious/noExplicitAny: the previous shape has no type in this build
export type Migrations = Readonly<Record<number, (state: any) => unknown>>;

export interface StateMigration {
  readonly version: number;
  readonly convert: (state: object) => unknown;
}

/** How many values `isPartOf` reads. It looks for a slip in a one-line function, which does not reach far. */
const SEARCHED_MAX = 10_000;

/**
 * Validates the option, and returns its migrations, oldest first.
 *
 * @throws `bad-option`
 */
export function checkMigrations(migrations: Migrations | undefined, versionMax: number): readonly StateMigration[] {
  if (migrations === undefined) return [];
  if (typeof migrations !== "object" || migrations === null || plainKindOf(migrations) !== "record")
    throw badOption("migrations", `must be an object such as \`{ 2: (state) => { ... } }\`, got ${kindOf(migrations)}`);
  const checked = Object.entries(migrations).map(([key, convert]) => {
    const version = Number(key);
    if (!Number.isSafeInteger(version) || version < 2 || String(version) !== key)
      throw badOption("migrations", `must have versions of 2 or more as keys, got \`${key.slice(0, 80)}\``);
    if (version > versionMax)
      throw badOption(`migrations.${key}`, `requires a \`version\` of at least ${key}, got ${versionMax}`);
    checkSynchronous(`migrations.${key}`, convert);
    return { version, convert };
  });
  return checked.sort((a, b) => a.version - b.version);
}

/**
 * Runs these migrations in order.
 *
 * @throws whatever one of them throws; `bad-option`
 */
export function migrate(stored: object, migrations: readonly StateMigration[]): object {
  let state = stored;
  for (const { version, convert } of migrations) {
    const option = `migrations.${version}`;
    const result = withoutClockOrRandom(option, () => checkNotPromise(option, convert(state)));
    if (typeof result !== "object" || result === null || result === state) continue;
    // `(state) => (state.tags = [])` would otherwise replace the whole state with that array.
    if (isPartOf(state, result)) {
      const fix = "put the function's body in braces, or return a copy if that part is the new state";
      throw badOption(option, `returned a part of the state: ${fix}`);
    }
    state = result;
  }
  return state;
}

function isPartOf(state: object, part: object): boolean {
  const found: unknown[] = [state];
  for (const value of found) {
    if (value === part) return true;
    if (typeof value !== "object" || value === null || found.length >= SEARCHED_MAX) continue;
    if (plainKindOf(value) === "record") found.push(...Object.values(value).slice(0, SEARCHED_MAX));
  }
  return false;
}
