/** Passes the requests of libsql's protocol to the databases that a gateway exposes. */
import { createHash } from "node:crypto";
import { badOption, kindOf } from "../env/index.ts";
import { SQL_ENDPOINT, type SqlEndpoint, type SqlRequest, type SqlResponse, sqlErrorBodyOf } from "../operate/index.ts";
import type { Grant } from "./options.ts";

/** Some clients add a slash to a URL that already ends with one. */
const ROUTE = /(?:^|\/([^/]+))\/+(?:v[23](?:\/(pipeline|cursor))?|v1\/(execute|batch))$/;
const URL_CHARACTERS_MAX = 2_048;
/** By the status of a response. */
const CODES: Readonly<Record<number, string>> = {
  400: "SQLITE_ERROR",
  401: "SQLITE_AUTH",
  403: "SQLITE_AUTH",
  405: "SQLITE_ERROR",
  413: "SQLITE_TOOBIG",
};

export interface SqlRoute {
  /** Undefined if the path names no database that the gateway has. */
  readonly name: string | undefined;
  /** Undefined if the client only asks whether the version is supported. */
  readonly path: SqlRequest["path"] | undefined;
  /** The client wants its writes rejected, whatever its token allows. */
  readonly isReadOnly: boolean;
}

export const READ_ONLY_HEADER = "mosaik-read-only";

export class SqlRoutes {
  readonly endpoints = new Map<string, SqlEndpoint>();

  /** @throws `bad-option` */
  constructor(databases: unknown = {}) {
    if (typeof databases !== "object" || databases === null || Array.isArray(databases))
      throw badOption("databases", `must be an object such as \`{ orders: libsqlOf(db) }\`, got ${kindOf(databases)}`);
    for (const [name, given] of Object.entries(databases)) {
      const endpoint: SqlEndpoint | undefined = Object(given)[SQL_ENDPOINT];
      if (endpoint === undefined) throw badOption(`databases.${name}`, "must be the result of `libsqlOf` itself");
      this.endpoints.set(name, endpoint);
    }
  }

  /** Undefined for any other request. */
  routeOf(url: string | undefined, isReadOnly: boolean): SqlRoute | undefined {
    if (this.endpoints.size === 0 || url === undefined || url.length > URL_CHARACTERS_MAX) return undefined;
    const route = ROUTE.exec(url.replace(/^https?:\/\/[^/]*|\?.*/gs, ""));
    if (route === null) return undefined;
    const [, segment, streamPath, path = streamPath] = route;
    const name = [...this.endpoints.keys()].find((one) => segment === one || segment === encodeURIComponent(one));
    return { name, path: path as SqlRoute["path"], isReadOnly };
  }

  /** @returns undefined unless the grant includes the database, so that a caller cannot tell which others exist */
  open(
    { name, path, isReadOnly }: SqlRoute,
    { databases = {} }: Grant,
    token: string,
  ): ((body: string, signalOf: () => AbortSignal) => Promise<SqlResponse>) | undefined {
    const access = name !== undefined && Object.hasOwn(databases, name) ? databases[name] : undefined;
    const endpoint = this.endpoints.get(name as string);
    if (access === undefined || endpoint === undefined || path === undefined) return undefined;
    const caller = createHash("sha256").update(token).digest("base64");
    return (body, signalOf) =>
      endpoint.serve({
        path,
        body,
        caller,
        isReadOnly: isReadOnly || access !== "write",
        get signal() {
          return signalOf();
        },
      });
  }
}

/** libsql's clients expect the error itself as the body. */
export function sqlFailureText(status: number, message: string): string {
  return sqlErrorBodyOf({ message, code: CODES[status] ?? "SQLITE_BUSY" });
}
