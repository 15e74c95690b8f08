import { badOption, kindOf } from "../../env/index.ts";
import { migrate, type StateMigration } from "./migrations.ts";
import { recordLike } from "./plain/bare-records.ts";
import { builderOf, isPlainSnapshot } from "./plain/plain-chunks.ts";
import { kindOf as plainKindOf } from "./plain/plain-kinds.ts";
import type { RestoreReport } from "./runtime.ts";

/** An initial state with more keys is a table of data, so snapshots do not list them. */
const FIELDS_MAX = 1_024;

/** What this build of a `defineMachine` expects of its state. */
interface Shape<Chunk> {
  /** A new result of `state()`, whose values may move into the restored state. */
  readonly initial: object;
  readonly migrations: readonly StateMigration[];
  readonly restore: ((chunks: Iterable<Chunk>, version: number) => object) | undefined;
}

interface RestoredState extends RestoreReport {
  readonly state: object;
  /** The keys that `state()` has, or had in another build. If the state lacks one of them, a command deleted it. */
  readonly fields?: readonly string[];
}

/** The keys of an initial state. Undefined if it has no fields, because it is a `Map`, an array or a large table. */
export function fieldsOf(initial: object): readonly string[] | undefined {
  const fields = plainKindOf(initial) === "record" ? Object.keys(initial) : undefined;
  return fields !== undefined && fields.length <= FIELDS_MAX ? fields : undefined;
}

/**
 * Builds the state of a `defineMachine` from a snapshot that any build may have written. It runs the migrations after
 * `version`, and then adds the fields that are new.
 *
 * @throws whatever `restore` or a migration throws; `bad-option`; DecodeError
 */
export function restoreState<Chunk>(chunks: Iterable<unknown>, version: number, shape: Shape<Chunk>): RestoredState {
  const { initial, restore } = shape;
  const due = shape.migrations.filter((migration) => migration.version > version);
  const converted = (stored: object): object => (due.length > 0 ? checkKind(migrate(stored, due), initial) : stored);
  if (restore !== undefined && !isPlainSnapshot(chunks))
    return { state: converted(restore(chunks as Iterable<Chunk>, version)) };
  // A state with a custom snapshot may need instances of classes, which only the application can create.
  if (restore !== undefined && due.length === 0) {
    const fix = "increase `version`, and add a function to `migrations` that converts the plain state";
    throw badOption("restore", `cannot read a snapshot from before the state machine had \`snapshot\`: ${fix}`);
  }
  const builder = builderOf(chunks);
  const stored = builder.take();
  const deleted = new Set(builder.fields?.filter((field) => !Object.hasOwn(stored, field)));
  const state = converted(stored);
  const own = fieldsOf(initial);
  if (own === undefined || plainKindOf(state) !== "record") return { state };

  const missing = own.filter((field) => !Object.hasOwn(state, field) && !deleted.has(field));
  if (builder.fields === undefined) {
    if (missing.length > 0) return { state, fields: own, warning: undecidedText(missing) };
    // A migrated snapshot would end the time for a rollback.
    return { state, fields: own, wantsSnapshot: due.length === 0 };
  }
  // A field that a migration removed is forgotten, so that a later build can use its name again.
  const former = builder.fields.filter((one) => !own.includes(one) && (deleted.has(one) || Object.hasOwn(state, one)));
  const fields = [...own, ...former];
  if (missing.length === 0) return { state, fields };
  const unused = former.filter((field) => Object.hasOwn(state, field));
  const warning = unused.length > 0 ? renamedText(unused, missing) : undefined;
  return { state: withFields(state, missing, initial), fields, warning };
}

function checkKind(migrated: object, initial: object): object {
  if (plainKindOf(migrated) === plainKindOf(initial)) return migrated;
  throw badOption("migrations", `must leave the same kind of value as \`state\` returns, got ${kindOf(migrated)}`);
}

/**
 * Inserts each new field where a member that replays the whole log has it, because digests depend on the order of keys.
 */
function withFields(state: object, added: readonly string[], initial: object): object {
  const ranks = new Map(Object.keys(initial).map((field, rank) => [field, rank]));
  const rankOf = (field: string): number => ranks.get(field) ?? ranks.size;
  const entries = Object.entries(state);
  for (const field of added) {
    const at = entries.findIndex(([key]) => rankOf(key) > rankOf(field));
    entries.splice(at < 0 ? entries.length : at, 0, [field, (initial as Record<string, unknown>)[field]]);
  }
  return recordLike(state, entries);
}

function undecidedText(missing: readonly string[]): string {
  const reason = "a snapshot from mosaik 0.7.0 or earlier does not record whether a field is new or was deleted";
  const fix = "If it is new, increase `version` and set it in `migrations`";
  return `the restored state lacks ${listOf(missing)} of \`state()\`, because ${reason}. ${fix}`;
}

function renamedText(unused: readonly string[], added: readonly string[]): string {
  const fix = "If that is a rename, increase `version` and move the value in `migrations`";
  return `\`state()\` has gained ${listOf(added)}, and no longer has ${listOf(unused)} of the snapshot. ${fix}`;
}

function listOf(fields: readonly string[]): string {
  return `the ${fields.length === 1 ? "field" : "fields"} ${fields.map((field) => `\`${field}\``).join(", ")}`;
}
