/**
 * How the operator socket and the gateway reach a database without importing SQLite: it answers the requests of
 * libsql's HTTP protocol.
 */
import type { Env, Logger } from "../env/index.ts";

export interface SqlRequest {
  /** The last two are those of Hrana 1. */
  readonly path: "pipeline" | "cursor" | "execute" | "batch";
  /** The JSON of the request. */
  readonly body: string;
  /** Only the same caller can continue a connection. */
  readonly caller: string;
  readonly isReadOnly: boolean;
  /**
   * Aborts once the reply can no longer be delivered. A gateway creates it on first use, so read it only when it is
   * needed.
   */
  readonly signal?: AbortSignal | undefined;
}

export interface SqlResponse {
  readonly status: number;
  readonly contentType: string;
  readonly text: string;
}

export interface SqlError {
  readonly message: string;
  readonly code: string;
  readonly extended_code?: string | undefined;
}

/**
 * The body of a response whose status is not 200. `mosaik sql` recognizes it by its first field, and Go's client reads
 * only `error`.
 */
export function sqlErrorBodyOf({ message, code, extended_code }: SqlError): string {
  return JSON.stringify({ message, code, extended_code, error: message });
}

export interface SqlEndpoint {
  readonly env: Env;
  readonly logger: Logger;
  readonly closed: Promise<unknown>;
  /** Never rejects. */
  serve(request: SqlRequest): Promise<SqlResponse>;
}

/**
 * Global symbols, because a reloaded module may open the database again. The first is a property of the result of
 * `libsqlOf`.
 */
export const SQL_ENDPOINT = Symbol.for("mosaik.sql-endpoint/1");
const OF_HANDLES = Symbol.for("mosaik.sql-endpoints/1");

/**
 * Lets operators use a handle of this member.
 *
 * @returns a function that ends that
 */
export function serveSqlTo(member: object, endpoint: SqlEndpoint): () => void {
  if (!Reflect.has(member, OF_HANDLES)) Object.defineProperty(member, OF_HANDLES, { value: new Set() });
  const endpoints: Set<SqlEndpoint> = Reflect.get(member, OF_HANDLES);
  endpoints.add(endpoint);
  return () => void endpoints.delete(endpoint);
}

/** Undefined unless the member is that of a database. */
export function sqlEndpointOf(member: object): SqlEndpoint | undefined {
  const [first]: Iterable<SqlEndpoint> = Reflect.get(member, OF_HANDLES) ?? [];
  return first;
}
