import { badOption, kindOf, wrongCall } from "../../env/index.ts";
import { clientRulesOf } from "../client-rules.ts";
import { type CollectionDefinition, openCollection, remoteMethodsOf } from "../definition.ts";
import type { Key } from "../keys.ts";
import type { Access, Request } from "../member/access-types.ts";
import { TRACKED_READS } from "../methods.ts";
import type { RemoteMethods } from "../remote-methods.ts";
import type { Collection } from "../state/index.ts";
import { type Caller, checkArity, flagOf, quoted, type RemoteCall, withoutNulls } from "./calls.ts";
import { ChangeFeed } from "./change-feed.ts";

export type AnyView = Record<string, unknown>;

/** What differs between the calls that a view validates. */
export type WriteScope = Required<Pick<Access, "peek" | "newJobId" | "isRecorded">>;

/** Options of a member's writes that a remote one cannot have. */
const LOCAL_OPTIONS = {
  signal: "it cannot be sent",
  timeoutMs: "set it on the request",
  leaseMs: "use `ttlMs`, and renew it with `touch`",
};

/** The options of a definition that reads depend on. */
const READ_OPTIONS = ["codec", "keys"];

/**
 * A collection that a gateway exposes. A client's calls need the same validation as a member's, so they run on an
 * ordinary view, whose writes are captured instead of sent.
 *
 * All clients share that view. This is safe because each call is synchronous, and clears the private fields that it has
 * set before it returns.
 *
 * For example, `capture` of `["stock", "set", "a", 1]` calls `view.set("a", 1)`, which checks the schema and encodes
 * the value. The gateway gets the resulting request, and nothing has been written yet.
 */
export class Exposed {
  readonly name: string;
  readonly methods: RemoteMethods<AnyView>;
  readonly view: AnyView;
  readonly access: Access;
  readonly feed: ChangeFeed;
  /** The options that the definition states. Undefined if it comes from 0.13.0. */
  readonly #options: readonly string[] | undefined;
  #scope: WriteScope | undefined;
  #request: Request<unknown> | undefined;
  #isUpdating = false;
  #preview: WriteScope["peek"] | undefined;
  #lastRead: { key: Key | undefined; collection: Collection | undefined } | undefined;

  constructor(definition: CollectionDefinition<unknown>, base: Access) {
    const overrides: Partial<Access> = {
      isRemote: true,
      tryWrite: () => undefined,
      isWriting: () => false,
      isUpdating: () => this.#isUpdating,
      peek: (name) => this.#scope?.peek(name),
      newJobId: () => this.#scope?.newJobId(),
      isRecorded: () => this.#scope?.isRecorded() === true,
      write: (request) => {
        this.#request = request();
        return undefined as never;
      },
      read: (name, kind, key) => {
        const collection = base.read(name, kind, key);
        if (this.#lastRead !== undefined) this.#lastRead = { key, collection };
        return this.#preview === undefined ? collection : this.#preview(name);
      },
    };
    this.access = Object.assign(Object.create(base), overrides);
    this.view = openCollection(definition, this.access) as AnyView;
    this.name = definition.name;
    this.#options = clientRulesOf(definition)?.options;
    this.feed = new ChangeFeed(base, this.name);
    this.methods = remoteMethodsOf(definition as CollectionDefinition<AnyView>);
  }

  /** @throws `bad-option` if the call depends on an option that only the client's definition has */
  checkNeeds({ needs }: Caller, method: string, access: "read" | "write"): void {
    for (const need of needs?.getAll(this.name) ?? []) {
      const [option = "", only = method] = need.split(":");
      const applies = only === method && (access === "write" || READ_OPTIONS.includes(option));
      if (!applies || this.#options?.includes(option) !== false) continue;
      const fix = "list the same definition in the gateway's `collections`, or remove the option";
      throw badOption(
        "definition",
        `of ${quoted(this.name)} has the option ${quoted(option)}, which only the gateway can apply to \`${method}\`: ${fix}`,
      );
    }
  }

  read(call: RemoteCall): unknown {
    const [, method, ...input] = call;
    checkArity(call, this.methods.reads[method] as number);
    const member = this.view[method];
    return typeof member === "function" ? member.apply(this.view, input) : member;
  }

  /**
   * Reads one key in a transaction's draft.
   *
   * @returns the value there, and the key's position in the replica
   */
  preview(call: RemoteCall, peek: WriteScope["peek"]): { readonly value: unknown; readonly position: number } {
    if (!TRACKED_READS.includes(call[1]) || !isListed(this.methods.reads, call[1]))
      throw badOption(
        "read",
        `must be a \`get\`, \`has\` or \`entry\` of ${quoted(this.name)}, got ${quoted(call[1])}`,
      );
    const { position } = this.locate(call[2]);
    this.#preview = peek;
    try {
      return { value: this.read(call), position };
    } finally {
      this.#preview = undefined;
    }
  }

  /**
   * Validates the key of a transaction's check.
   *
   * @returns its stored form, and the position of its last write
   */
  locate(given: unknown): { readonly key: Key; readonly position: number } {
    const method = ["has", "get"].find((name) => isListed(this.methods.reads, name));
    if (method === undefined)
      throw badOption("checks", `cannot name ${quoted(this.name)}, because it has no entries with keys`);
    this.#lastRead = { key: undefined, collection: undefined };
    try {
      const found = Reflect.apply(this.view[method] as () => unknown, this.view, [given]);
      const { key, collection } = this.#lastRead as { key: Key; collection?: Collection };
      // An entry can be stored although it has expired.
      const isAbsent = found === (method === "has" ? false : undefined);
      return { key, position: isAbsent ? 0 : (collection?.positionOf(key) ?? 0) };
    } finally {
      this.#lastRead = undefined;
    }
  }

  /**
   * Validates a write.
   *
   * @returns what it asks of the group, and its unchecked `lease` option
   */
  capture(call: RemoteCall, scope: WriteScope): { readonly request: Request<unknown>; readonly lease: unknown } {
    const method = call[1];
    const input = call.slice(2);
    const { writes } = this.methods;
    if (!isListed(writes, method))
      throw wrongCall("method", `${quoted(method)} is not a write of ${quoted(this.name)}`);
    const arity = writes?.[method] as number;
    // The range's bounds are optional fields too.
    if (method === "deleteRange" && isPlainObject(input[0])) input[0] = withoutNulls(input[0]);
    if (input.length <= arity) return { request: this.#requestOf(method, input, scope), lease: undefined };
    checkArity(call, arity + 1);
    const { lease, keepLifetime, ...options } = remoteOptionsOf(input[arity] ?? {});
    const isUpdate = flagOf("keepLifetime", keepLifetime);
    const request = this.#requestOf(method, input.with(arity, options), scope, isUpdate);
    return { request: isUpdate && request.failure === undefined ? keepingLifetime(request) : request, lease };
  }

  #requestOf(method: string, input: readonly unknown[], scope: WriteScope, isUpdate = false): Request<unknown> {
    this.#scope = scope;
    this.#isUpdating = isUpdate;
    try {
      Reflect.apply(this.view[method] as () => unknown, this.view, input);
      return this.#request as Request<unknown>;
    } finally {
      this.#scope = undefined;
      this.#request = undefined;
    }
  }
}

/** A client chooses the name, so inherited properties such as `constructor` must not count. */
function isListed(methods: object | undefined, name: string): boolean {
  return methods !== undefined && Object.hasOwn(methods, name);
}

function isPlainObject(value: unknown): value is object {
  return typeof value === "object" && value !== null && Object.getPrototypeOf(value) === Object.prototype;
}

function remoteOptionsOf(options: unknown): AnyView {
  if (!isPlainObject(options)) throw badOption("options", `must be an object, got ${kindOf(options)}`);
  const given: AnyView = { ...withoutNulls(options) };
  // Without these, a write would delete everything or be unconditional, so the view must see a null one.
  for (const name of ["prefix", "ifPosition"]) if (name in options) given[name] = (options as AnyView)[name];
  for (const [name, fix] of Object.entries(LOCAL_OPTIONS))
    if (given[name] !== undefined) throw badOption(name, `is not supported in a remote write: ${fix}`);
  return given;
}

function keepingLifetime(request: Request<unknown>): Request<unknown> {
  const [operation] = request.operations;
  if (operation === undefined || !("lifetime" in operation && "value" in operation))
    throw badOption("keepLifetime", "applies only to the `set` of a map or a cell");
  const kept = { ...operation, lifetime: operation.lifetime ?? "kept" };
  return { ...request, operations: [kept] };
}
