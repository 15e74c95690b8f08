import type { CollectionDefinition, CollectionGroup } from "../collections/index.ts";
import { badOption, checkFields, kindOf, type OneOrMore, type Options, wrongCall } from "../env/index.ts";
import type { AnyMachine, Group } from "../groups/index.ts";
import { tokenCheck, withoutQuotes } from "./tokens/index.ts";

/**
 * What a caller may do. `true` means all collections and state machines that the gateway exposes, and `write` includes
 * `read`.
 */
export type Grant = Readonly<{
  /** Names the caller, and must be the same on all gateways. Callers with different ids never share a session. */
  id: string;
}> &
  Options<{
    read: true | readonly string[];
    write: true | readonly string[];
    /** The access to each database, which covers all of its tables. No other field implies it. */
    databases: Readonly<Record<string, "read" | "write">>;
  }>;

interface ExposedCollections {
  readonly group: CollectionGroup;
  /** Clients can use only these. Their schemas, permits and limits apply to every call. */
  readonly collections: readonly CollectionDefinition<unknown>[];
}

/** Options of `gateway`. It needs a `group` or `databases`, and either tokens or `authorize`. */
export type GatewayOptions = (ExposedCollections | (Options<ExposedCollections> & { readonly databases: object })) &
  Options<{
    /** Groups with custom state machines, which clients name by the group's name. It needs a `group`. */
    machines: readonly Group<AnyMachine>[];
    /**
     * The results of `libsqlOf`. Each is served with libsql's protocol, below a path that ends with its name and a
     * slash.
     */
    databases: Readonly<Record<string, { readonly url: string }>>;
    /** Like `token`, with full access to all `databases`, and to nothing else. */
    sqlToken: OneOrMore<string>;
    /** Like `sqlToken`, but read-only. */
    sqlReadToken: OneOrMore<string>;
  }> &
  (
    | Readonly<{
        /**
         * A bearer token with full access except to `databases`, of at least 16 characters. Quotes around it do not
         * count. Pass several to rotate it.
         */
        token: OneOrMore<string>;
        authorize?: undefined;
      }>
    | Readonly<{
        /**
         * Called for each request, and every 30 seconds during a watch. `undefined` denies it, and an error gives
         * status 503. If it denies a token in quotes, it is called again without them.
         */
        authorize: (token: string) => Grant | undefined | Promise<Grant | undefined>;
        token?: undefined;
      }>
    | (Readonly<{ token?: undefined; authorize?: undefined }> &
        (Readonly<{ sqlToken: OneOrMore<string> }> | Readonly<{ sqlReadToken: OneOrMore<string> }>))
  );

export type Authorize = NonNullable<GatewayOptions["authorize"]>;

/**
 * All tokens share this id, so a request that is resent with the next token is still applied once. No other grant can
 * have it.
 */
const FULL_ACCESS: Grant = { id: "", write: true };

const FIELDS = [
  "group",
  "collections",
  "machines",
  "databases",
  "token",
  "sqlToken",
  "sqlReadToken",
  "authorize",
] as const;

/**
 * Validates the options.
 *
 * @returns the function that turns a token into a grant
 */
export function authorizerOf(options: GatewayOptions): Authorize {
  checkFields(options, "options", FIELDS);
  const {
    group,
    databases,
    collections = databases && !group && [],
    machines = [],
    token,
    sqlToken,
    sqlReadToken,
    authorize,
  } = options;
  for (const [name, list] of Object.entries({ collections, machines }))
    if (!Array.isArray(list)) throw badOption(name, `must be an array, got ${kindOf(list)}`);
  const hasSqlTokens = (sqlToken ?? sqlReadToken) !== undefined;
  const hasTokens = token !== undefined || hasSqlTokens;
  if (hasTokens === (authorize !== undefined))
    throw wrongCall(
      "token",
      `a gateway needs either \`token\` or \`authorize\`, got ${hasTokens ? "both" : "neither"}`,
    );
  const names = Object.keys(databases ?? {});
  if (hasTokens && hasSqlTokens !== names.length > 0)
    throw wrongCall(
      "sqlToken",
      "`databases` need a `sqlToken` or a `sqlReadToken`, and those need `databases`: `token` does not cover them",
    );
  if (hasTokens) return tokenAuthorizerOf(options, names);
  if (typeof authorize !== "function") throw badOption("authorize", `must be a function, got ${kindOf(authorize)}`);
  return async (given) => {
    const [grant, plain] = [checkGrant(await authorize(given)), withoutQuotes(given)];
    return grant ?? (plain === given ? undefined : checkGrant(await authorize(plain)));
  };
}

function tokenAuthorizerOf({ token, sqlToken, sqlReadToken }: GatewayOptions, names: readonly string[]): Authorize {
  const [isFull, mayWrite, mayRead] = [token, sqlToken, sqlReadToken].map((known) =>
    known === undefined ? undefined : tokenCheck(known),
  );
  return (given) => {
    const grant = isFull?.(given) ? FULL_ACCESS : undefined;
    const access = mayWrite?.(given) ? "write" : mayRead?.(given) ? "read" : undefined;
    return access === undefined
      ? grant
      : { id: "sql", ...grant, databases: Object.fromEntries(names.map((name) => [name, access])) };
  };
}

/**
 * A string in place of a list would grant each of its substrings, and a missing id would let callers share sessions.
 */
function checkGrant(grant: Grant | undefined): Grant | undefined {
  if (!grant) return undefined;
  const { id } = grant;
  const [read, write] = [grant.read || undefined, grant.write || undefined];
  const areLists = [read, write].every((names) => names === undefined || names === true || Array.isArray(names));
  const databases = grant.databases || {};
  const areAccesses =
    kindOf(databases) === kindOf({}) &&
    Object.values(databases).every((access) => [undefined, "read", "write"].includes(access));
  if (typeof id === "string" && id !== "" && areLists && areAccesses) return { id, read, write, databases };
  throw badOption(
    "authorize",
    'must return `undefined`, or a non-empty string `id` with `read` and `write` as `true` or lists of names, and `databases` as names with "read" or "write"',
  );
}
