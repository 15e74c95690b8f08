import type { ServerResponse } from "node:http";
import type { Http2Session, ServerHttp2Stream } from "node:http2";
import type { Server, Socket } from "node:net";
import { tlsSocketsOf } from "./tls-sockets.ts";

/** Node's HTTP server sets these fields. An upgraded connection has no parser. */
export type HttpConnection = Socket & { server?: Server; parser?: unknown; _httpMessage?: ServerResponse | null };
type ParserList = { all?(): { socket: HttpConnection | null }[] };

export function isHttp2(server: Server): boolean {
  return "updateSettings" in server;
}

/**
 * Node has no documented way to list the connections of a running server. Its list of parsers lacks WebSockets, HTTP/2
 * and TLS handshakes, and the process's handles lack the TLS sockets that carry the responses, so this combines both
 * with the recorded sockets. Bun has a different list. On a runtime that has none of them, only new requests get
 * `Connection: close` or GOAWAY, and the server's own methods close the connections.
 */
export function connectionsOf(server: Server): HttpConnection[] {
  const parsers = hiddenField<ParserList>(server, "http.server.connections")?.all?.() ?? [];
  const handles: HttpConnection[] = Reflect.get(process, "_getActiveHandles")?.call(process) ?? [];
  const ofBun = hiddenField<Set<HttpConnection>>(server, "http.server.trackedConnections") ?? [];
  const recorded: Iterable<HttpConnection> = tlsSocketsOf(server);
  const sockets = new Set([...parsers.flatMap(({ socket }) => socket ?? []), ...handles, ...ofBun, ...recorded]);
  return [...sockets].filter((socket) => socket.server === server && !socket.destroyed);
}

/** A socket holds its session in an undocumented field, whose key is not stable, so this searches the values. */
export function sessionOf(connection: HttpConnection): Http2Session | undefined {
  const fields = Reflect.ownKeys(connection).map((key) => Reflect.get(connection, key));
  return fields.find((field) => typeof field?.goaway === "function");
}

/**
 * The values of a header in the responses that a connection is sending. `getHeader` lacks the headers that were passed
 * only to `writeHead`, and a session does not list its streams, so this also reads undocumented fields.
 *
 * @param name - in lower case
 */
export function sentHeaderOf(connection: HttpConnection, name: string): string[] {
  const response = connection._httpMessage;
  const lines = String(Reflect.get(Object(response), "_header")).split("\r\n");
  const written = lines.find((line) => line.toLowerCase().startsWith(`${name}: `))?.slice(name.length + 2);
  const session = response ? undefined : sessionOf(connection);
  const streams = session && hiddenField<{ streams?: Map<number, ServerHttp2Stream> }>(session, "state")?.streams;
  const ofStreams = Array.from(streams?.values() ?? [], ({ sentHeaders }) => sentHeaders?.[name]);
  return [response?.getHeader(name) ?? written, ...ofStreams].flatMap((value) => (value ? String(value) : []));
}

function hiddenField<T>(owner: object, name: string): T | undefined {
  const key = Object.getOwnPropertySymbols(owner).find(({ description }) => description === name);
  return key && Reflect.get(owner, key);
}
