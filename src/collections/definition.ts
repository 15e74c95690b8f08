import { badOption, checkFields, checkName, type Options } from "../env/index.ts";
import type { Access } from "./member/access.ts";
import { readsOf, type WriteMethods } from "./read-only.ts";
import type { Kind } from "./state/index.ts";

/** What a `define…` function returns: the name of a collection, and how to read and write it. */
export interface CollectionDefinition<Collection> {
  readonly name: string;
  /** Carries the type alone. */
  readonly "~type"?: Collection;
}

interface Parts<Collection> {
  readonly kind: Kind;
  readonly writes: WriteMethods<keyof NoInfer<Collection>>;
  /** Unknown options of the definition. They are logged when it is opened, because only a node has a logger. */
  readonly ignored?: readonly string[];
  /** Makes a view of the collection in one group, or in a transaction. */
  readonly view: (access: Access) => Collection;
}

// A definition may come from another copy of the package, as a dependency of the user's own.
const PARTS = Symbol.for("mosaik.collection/1");

/** @throws `bad-option` for a wrong name */
export function defineCollection<Collection>(name: string, parts: Parts<Collection>): CollectionDefinition<Collection> {
  checkName("name", name);
  const definition: CollectionDefinition<Collection> = { name };
  Object.defineProperty(definition, PARTS, { value: parts, enumerable: false });
  return Object.freeze(definition);
}

export function unknownIn(options: object, known: readonly string[]): readonly string[] {
  return Object.keys(options).filter((name) => !known.includes(name) && Reflect.get(options, name) !== undefined);
}

/** What made a view, so that a transaction can make one of its own. */
const ORIGINS = new WeakMap<object, { readonly parts: Pick<Parts<object>, "view">; readonly owner: object }>();

/**
 * Opens a collection.
 *
 * @throws `bad-option` for a value that no `define…` function made; `definition-conflict`: the collection is of another kind
 */
export function openCollection<C>(
  definition: CollectionDefinition<C>,
  access: Access,
  options?: Options<{ readOnly: boolean }>,
): C {
  const isObject = typeof definition === "object" && definition !== null;
  const parts = isObject ? (Reflect.get(definition, PARTS) as Parts<C & object> | undefined) : undefined;
  if (parts === undefined) {
    throw badOption("definition", 'must come from a `define…` function: write `collection(defineMap("orders"))`');
  }
  if (options !== undefined) checkFields(options, "options", ["readOnly"]);
  // Finds out whether the collection is of another kind.
  if (access.isReady) access.checkKind(definition.name, parts.kind);
  for (const option of parts.ignored ?? []) access.logIgnored(`define…("${definition.name}")`, option);
  const view = parts.view(access);
  ORIGINS.set(view, { parts, owner: access.owner });
  return options?.readOnly === true ? (readsOf(view, parts.writes?.names) as C) : view;
}

/** The same collection with another access. @throws `bad-option` for a value that is no collection */
export function viewOf<C extends object>(collection: C, access: Access): C {
  const origin = ORIGINS.get(collection);
  if (origin === undefined || origin.owner !== access.owner) {
    throw badOption("collection", "must be a collection of this group: write `on(orders).set(…)`");
  }
  return origin.parts.view(access) as C;
}
