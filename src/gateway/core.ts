import { isUtf8 } from "node:buffer";
import type { CollectionGroup } from "../collections/index.ts";
import {
  type Caller,
  checkAllowed,
  type RemoteCall,
  RemoteCollections,
  RemoteHost,
  RemoteSender,
  SessionIds,
} from "../collections/remote/index.ts";
import {
  Closer,
  type Deadline,
  type Env,
  type ErrorCode,
  type Handle,
  LIMITS,
  type Logger,
  MosaikError,
  mosaikError,
  onceAborted,
  Throttle,
  wrongCall,
} from "../env/index.ts";
import { groupInternalsOf } from "../groups/index.ts";
import type { SqlEndpoint } from "../operate/index.ts";
import { CallRunner, type GatewayParts } from "./call-runner.ts";
import { RemoteMachines } from "./machines.ts";
import { createBudgets, type Exchange, gatewayFull, OpenRequest } from "./open-request.ts";
import { type Authorize, authorizerOf, type GatewayOptions, type Grant } from "./options.ts";
import { Pacer } from "./pacer.ts";
import { failureText, forClient, ReplyBuilder } from "./reply.ts";
import { parsedBytesOf, parseRequest, type RemoteRequest } from "./request.ts";
import { type SqlRoute, SqlRoutes, sqlFailureText } from "./sql-routes.ts";
import { bearerTokenOf } from "./tokens/index.ts";
import { WatchStream } from "./watch-stream.ts";

/**
 * A request 1 applies within the sum of these times, which is less than the two minutes for which the group remembers
 * its session.
 */
const SENT_AT_MS = { behindMax: 70_000, aheadMax: 10_000 } as const;
const DELIVERY_MS_MAX = 30_000;
const LOG_EVERY_MS = 10_000;
/** The size of a SQL reply is unknown until it has run, so it starts only while the gateway has this much room. */
const SQL_REPLY_BYTES = 64 * 1_024;

/** The status of a request that fails as a whole. Default: 503. */
const STATUS: Partial<Record<ErrorCode, number>> = {
  "bad-option": 400,
  "definition-conflict": 400,
  "not-allowed": 403,
  "session-expired": 409,
  "too-large": 413,
};

/**
 * Takes each request from its token to its reply. It keeps nothing between requests, so a client may use any gateway
 * for the next one.
 */
export class GatewayCore {
  readonly env: Env;
  readonly sqlRoutes: SqlRoutes;
  /** Undefined if it serves only databases. */
  readonly #parts: GatewayParts | undefined;
  readonly #logger: Logger;
  readonly #authorize: Authorize;
  readonly #closer: Closer;
  readonly #requests = new Set<OpenRequest>();
  readonly #sessionIds = new SessionIds();
  readonly #budgets = createBudgets();
  #onIdle: (() => void) | undefined;
  readonly #warnings: Throttle;

  /** @throws `bad-option`, `definition-conflict` */
  constructor(options: GatewayOptions) {
    this.#authorize = authorizerOf(options);
    this.sqlRoutes = new SqlRoutes(options.databases);
    const [database] = this.sqlRoutes.endpoints.values();
    const { group, collections = [], machines = [] } = options;
    const isOnlySql = database !== undefined && group === undefined && collections.length + machines.length === 0;
    this.#parts = isOnlySql ? undefined : partsOf(group as CollectionGroup, collections, machines);
    const { env, logger } = this.#parts?.host.access ?? (database as SqlEndpoint);
    this.env = env;
    this.#logger = logger;
    this.#warnings = new Throttle(env.clock, LOG_EVERY_MS);
    this.#closer = new Closer(env);
    this.#closer.follow((group ?? (database as SqlEndpoint)).closed, (cause) =>
      this.#closer.start(() => this.#drain(), cause as MosaikError | undefined),
    );
  }

  get closed(): Handle["closed"] {
    return this.#closer.closed;
  }

  close(options?: Deadline): Promise<void> {
    return this.#closer.close(options, () => this.#drain());
  }

  /** Never rejects. A request counts toward the limits until its work is done and its reply is sent. */
  async handle(exchange: Exchange): Promise<void> {
    if (this.#closer.isClosing) return this.#refuse(exchange, closing());
    if (this.#requests.size >= LIMITS.remoteRequestsMax) return this.#refuse(exchange, gatewayFull());
    const stats = this.#parts?.host.stats ?? { openRequests: 0 };
    const open = new OpenRequest(this.env, exchange, this.#budgets[exchange.sql === undefined ? "calls" : "sql"]);
    this.#requests.add(open);
    stats.openRequests++;
    const closed = new Promise<void>((resolve) => exchange.onClose(resolve)).then(() => open.interrupt(closing));
    open.startTimeLimit();
    try {
      await this.#serve(open);
    } catch (error) {
      this.#refuse(exchange, MosaikError.is(error, "closed") ? error : forClient(error));
    }
    open.startTimeLimit();
    await closed;
    open.release();
    stats.openRequests--;
    this.#requests.delete(open);
    if (this.#requests.size === 0) this.#onIdle?.();
  }

  async #serve(open: OpenRequest): Promise<void> {
    const { exchange } = open;
    const grant = await open.whileArriving(this.#grantOf(exchange));
    if (grant === undefined) {
      const text = "the token is missing or wrong: send the header `Authorization: Bearer TOKEN`";
      return this.#refuse(exchange, mosaikError("not-allowed", text), 401);
    }
    if (exchange.sql !== undefined) return this.#serveSql(open, exchange.sql, grant);
    const { host } = this.#requireParts();
    const request = parseRequest(await this.#readBody(open));
    if (host.isStarting) await host.untilStarted();
    const beginUs = this.env.clock.monotonicUs();
    const caller = this.#callerOf(request, grant, open);
    const { endMs } = caller;
    const { history } = host;
    const expiry = this.#expiryOf(request);
    if (request.watch !== undefined) {
      if (expiry !== undefined) throw expiry;
      return this.#watch(open, caller, request, request.watch);
    }
    const reply = new ReplyBuilder(open, request);
    host.stats.calls += request.calls.length;
    if (expiry === undefined) await new CallRunner(this.#requireParts(), request, caller, reply).run();
    else reply.failRest(expiry);
    // Only a call that is meant to wait moves the deadline.
    this.#countCalls(request, (index) => reply.errors?.get(index), caller.endMs === endMs ? beginUs : undefined);
    this.#send(exchange, 200, reply.text(history, this.env.clock.wallMs()));
  }

  /** Counts each call for its group. A gateway that is closing interrupts calls, which is not a failure. */
  #countCalls({ calls }: Pick<RemoteRequest, "calls">, errorAt: (index: number) => unknown, beginUs?: number): void {
    if (this.#closer.isClosing) return;
    const { host, machines } = this.#requireParts();
    let servedCount = 0;
    for (let index = 0; index < calls.length; index++) {
      const [name] = calls[index] as RemoteCall;
      const [ofMachine, error] = [machines.outcomesOf(name), errorAt(index)];
      if (error === undefined && ofMachine === undefined) servedCount++;
      else if (error === undefined) ofMachine?.onSuccess(beginUs);
      else (ofMachine ?? host.outcomes)?.onError(beginUs, error);
    }
    if (servedCount > 0) host.outcomes?.onSuccess(beginUs, servedCount);
  }

  async #serveSql(open: OpenRequest, route: SqlRoute, grant: Grant): Promise<void> {
    const { exchange } = open;
    const serve = this.sqlRoutes.open(route, grant, bearerTokenOf(exchange.authorization) ?? "");
    if (serve === undefined)
      throw mosaikError(
        "not-allowed",
        "this token has no access to a database at this path, which must end with the database's name and a slash",
      );
    const body = await this.#readBody(open);
    if (!open.tryHold(SQL_REPLY_BYTES)) throw gatewayFull();
    if (!isUtf8(body)) throw wrongCall("body", "the body must be JSON in UTF-8, without compression");
    const { status, contentType, text } = await serve(body.toString(), () => open.interruption);
    open.hold(text.length);
    this.#send(exchange, status, text, contentType);
  }

  #requireParts(): GatewayParts {
    if (this.#parts !== undefined) return this.#parts;
    throw wrongCall(
      "path",
      "this gateway serves only SQL: use a client of libsql, with a URL that ends with the database's name and a slash",
    );
  }

  async #grantOf({ authorization }: Exchange): Promise<Grant | undefined> {
    const token = bearerTokenOf(authorization);
    try {
      return token === undefined ? undefined : await this.#authorize(token);
    } catch (cause) {
      if (this.#warnings.pass("authorize") !== undefined) {
        this.#logger.warn(
          { cause },
          "`authorize` has failed, so the gateway answers with 503: return `undefined` to deny a token",
        );
      }
      const text = "this gateway could not check the token, and has logged why";
      throw this.#parts?.host.offline(text) ?? mosaikError("overloaded", text, { outcome: "not-applied" });
    }
  }

  async #readBody(open: OpenRequest): Promise<Buffer> {
    const body = await open.readBody();
    open.stopTimeLimit();
    await this.#parts?.pacer.pause();
    const bytes = parsedBytesOf(body);
    if (bytes > open.budget.parsedBytesMax)
      throw mosaikError("too-large", "the body has too many objects and arrays: split it");
    if (!open.tryHold(bytes)) throw gatewayFull();
    return body;
  }

  /** @throws `group-offline` unless this member can serve the request */
  #callerOf(
    { calls, callHashes, session, seq, timeoutMs, isWeak, history }: RemoteRequest,
    grant: Grant,
    open: OpenRequest,
  ): Caller {
    const { host, collections } = this.#requireParts();
    const { state } = host.group;
    const mayBeStale = (): boolean =>
      isWeak || (host.member.isCatchingUp && calls.length > 0 && calls.every((call) => collections.isLeaseCall(call)));
    // A member that is not online cannot tell whose history is the older one.
    if (
      !host.member.readsReplica ||
      !(state === "online" || (mayBeStale() && (history ?? host.history) === host.history))
    ) {
      const error = host.notOnline();
      // Clients retry, so they do not notice a short election.
      if (groupInternalsOf(host.group)?.member.isInService !== true) this.#countCalls({ calls }, () => error);
      throw error;
    }
    return {
      grant,
      calls,
      needs: open.exchange.needs === undefined ? undefined : new URLSearchParams(open.exchange.needs),
      callHashes,
      session: session === undefined ? undefined : this.#sessionIds.of(grant.id, session),
      seq,
      notAfterMs: host.timeMs + DELIVERY_MS_MAX,
      endMs: host.nowMs + timeoutMs,
      history: host.member.incarnationEnd,
      interruption: () => open.interruption,
      answerBytes: 0,
    };
  }

  /** The error of a request that is too old to run. */
  #expiryOf({ history, seq, executeSeq, sentAt }: RemoteRequest): MosaikError | undefined {
    const expired = (text: string) => mosaikError("session-expired", text, { outcome: "not-applied" });
    if (history !== undefined && history !== this.#requireParts().host.history)
      return expired("the group was restored or has restarted, so earlier sessions, leases and positions are void");
    const ageMs = (seq ?? executeSeq) === 1 && sentAt !== undefined ? this.env.clock.wallMs() - sentAt : 0;
    if (ageMs <= SENT_AT_MS.behindMax && -ageMs <= SENT_AT_MS.aheadMax) return undefined;
    return expired(
      `\`sentAt\` is ${Math.abs(ageMs)} ms ${ageMs > 0 ? "behind" : "ahead of"} this gateway's clock: correct it by the reply's \`nowMs\``,
    );
  }

  async #watch(
    open: OpenRequest,
    caller: Caller,
    { isWeak, atLeast }: RemoteRequest,
    watch: NonNullable<RemoteRequest["watch"]>,
  ): Promise<void> {
    // Only the leader knows whether a `since` that this replica lacks is still to come.
    const isAhead = Number(Object(watch.options).since) > this.#requireParts().host.group.position;
    await this.#requireParts().host.catchUp(caller, isWeak && !isAhead ? atLeast : undefined);
    await this.#requireParts().pacer.pause();
    caller.history.throwIfAborted();
    const stream = new WatchStream(this.#requireParts(), open, caller, watch);
    this.#start(open.exchange, 200, stream.headers);
    await stream.run(async () =>
      checkAllowed((await this.#grantOf(open.exchange)) ?? { id: "" }, "read", watch.collection, true),
    );
  }

  #refuse(exchange: Exchange, error: MosaikError, status = STATUS[error.code] ?? 503): void {
    // A full gateway has not read the request, so that counts as one call.
    if (error.code === "overloaded" && exchange.sql === undefined)
      this.#parts?.host.outcomes?.onError(undefined, error);
    this.#send(
      exchange,
      status,
      exchange.sql === undefined ? failureText(error) : sqlFailureText(status, error.message),
    );
  }

  #send(exchange: Exchange, status: number, text: string, contentType = "application/json"): void {
    this.#start(exchange, status, {
      "content-type": contentType,
      "content-length": `${Buffer.byteLength(text)}`,
    });
    exchange.end(text);
  }

  #start(exchange: Exchange, status: number, headers: Record<string, string>): void {
    const requests = this.#parts?.host.stats.requests;
    requests?.set(status, (requests.get(status) ?? 0) + 1);
    // `no-transform` keeps compression middleware from holding back a watch's events.
    headers["cache-control"] = "no-store, no-transform";
    headers["x-content-type-options"] = "nosniff";
    if (status === 401) headers["www-authenticate"] = "Bearer";
    if (this.#closer.isClosing) headers.connection = "close";
    exchange.start(status, headers);
  }

  /** Ends all waits and watches, and lets the writes in flight finish. */
  async #drain(): Promise<void> {
    if (this.#requests.size === 0) return;
    const idle = new Promise<void>((resolve) => {
      this.#onIdle = resolve;
    });
    for (const open of this.#requests) open.interrupt(closing);
    onceAborted(this.#closer.signal, () => {
      for (const { exchange } of this.#requests) exchange.destroy();
    });
    await idle;
  }
}

function partsOf(
  group: CollectionGroup,
  definitions: NonNullable<GatewayOptions["collections"]>,
  groups: NonNullable<GatewayOptions["machines"]>,
): GatewayParts {
  const host = new RemoteHost(group);
  const sender = new RemoteSender(host);
  const collections = new RemoteCollections(host, sender, definitions);
  const machines = new RemoteMachines(host, groups, (name) => collections.has(name));
  return { host, sender, collections, machines, pacer: new Pacer(host.env) };
}

function closing(): MosaikError {
  return mosaikError("closed", "this gateway is closing: use another one");
}
