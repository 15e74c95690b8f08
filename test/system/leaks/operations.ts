// The operations that the leak test repeats. None of them adds to the live data.
import { rejects } from "node:assert/strict";
import { EventEmitter } from "node:events";
import { promisify } from "node:util";
import { keyvStore, rateLimitStore, sessionStore } from "../../../src/adapters/index.ts";
import { connect } from "../../../src/client/index.ts";
import { gateway } from "../../../src/gateway/index.ts";
import { fetchHandler, handler } from "../../../src/http/index.ts";
import {
  defineCache,
  defineCell,
  defineList,
  defineMap,
  definePriorityQueue,
  defineQueue,
  defineService,
  defineSet,
  defineStream,
  defineTopic,
  Network,
} from "../../../src/index.ts";
import {
  type Database,
  defineDatabase,
  type Libsql,
  libsqlOf,
  openDatabase,
  openOutbox,
} from "../../../src/sqlite/index.ts";
import {
  Chat,
  Counter,
  Echo,
  JOIN,
  Jobs,
  LONG_MS,
  Locks,
  RemoteJobs,
  Rows,
  raise,
  type Service,
  Ticks,
  TOKEN,
  Values,
} from "./service.ts";

/** By name. Each call gets a new number, for keys and names that have never been used. */
export type Operations = Readonly<Record<string, (n: number) => unknown>>;

const MONTH_MS = 30 * 86_400_000;
/** Which code a call gets depends on how far it has come. */
const TIMEOUT = { code: /^(timeout|no-reply|no-server|group-offline|outcome-unknown)$/ };

async function readFirst(source: AsyncIterable<unknown>): Promise<void> {
  for await (const _ of source) return;
}

/** The call may also succeed before the abort. */
async function abortSoon(call: (signal: AbortSignal) => Promise<unknown>): Promise<void> {
  const stop = new AbortController();
  setImmediate(() => stop.abort());
  await call(stop.signal).catch((error) => stop.signal.aborted || raise(error));
}

async function useAndClose<H extends { close(): unknown }>(handle: H, use: (handle: H) => unknown): Promise<void> {
  await use(handle);
  await handle.close();
}

/** Two requests, between which the server keeps the stream. */
async function selectWith({ url, fetch }: Libsql): Promise<void> {
  let baton: unknown = null;
  for (const request of [{ type: "execute", stmt: { sql: "SELECT 1" } }, { type: "close" }]) {
    const response = await fetch(`${url}/v2/pipeline`, {
      method: "POST",
      body: JSON.stringify({ baton, requests: [request] }),
    });
    if (!response.ok) throw new Error(await response.text());
    ({ baton } = (await response.json()) as { baton: unknown });
  }
}

export function collections({ group, map, locks, other, signal }: Service): Operations {
  const list = group.collection(defineList<number>("list", { maxLength: 20 }));
  const ranks = group.collection(definePriorityQueue<string>("ranks", { capacity: 20 }));
  const cache = group.collection(defineCache<string, number>("cache", { maxBytes: 10_000, ttlMs: MONTH_MS }));
  const [set, cell] = [group.collection(defineSet<number>("set")), group.collection(defineCell<number>("cell"))];
  return {
    "set and delete": (n) => map.set(`k${n}`, n, { signal }).then(() => map.delete(`k${n}`)),
    "many keys": (n) => map.setMany([[`k${n}`, n]], { signal }).then(() => map.deleteMany([`k${n}`], { signal })),
    "TTL expires": (n) => map.set(`k${n}`, n, { ttlMs: 20 }),
    "date expires": (n) => map.set(`k${n}`, n, { expiresAt: Date.now() + 50 }),
    "long TTL is replaced": (n) => map.set("lasting", n, { ttlMs: MONTH_MS }),
    "leased key": (n) => map.set(`k${n}`, n, { leaseMs: LONG_MS }).then(() => map.delete(`k${n}`)),
    "contended update": (n) => (n % 2 ? map : other.map).update("hot", (count = 0) => count + 1, { signal }),
    transaction: (n) => group.transaction((on) => on(map).set(`x${n % 16}`, map.get(`x${n % 16}`) ?? 0), { signal }),
    "aborted write": (n) => abortSoon((signal) => map.set("aborted", n, { signal })),
    "new collection": async (n) => {
      const own = group.collection(defineMap<string, number>(`map ${n}`));
      await own.set("key", 1, { ttlMs: MONTH_MS });
      await own.clear();
    },
    watch: (n) => readFirst(map.watch({ prefix: `p${n}`, initial: true, synced: true, signal })),
    sync: () => group.sync({ signal }),
    "condition times out": () =>
      rejects(
        group.when.matches(() => false, { timeoutMs: 1, signal }),
        TIMEOUT,
      ),
    "position times out": () => rejects(group.when.reaches(8e15, { timeoutMs: 1, signal }), TIMEOUT),
    "other collections": (n) =>
      Promise.all([list.push(n), ranks.increment(`k${n}`, n), cell.set(n), set.add(n), set.delete(n)]),
    "cache computes": (n) => cache.getOrCompute(`k${n}`, async () => n, { signal }),
    "cache fails": (n) =>
      rejects(
        cache.getOrCompute(`k${n}`, () => raise(new Error("no value")), { signal }),
        /no value/,
      ),
    "cache misses": (n) => cache.get(`k${n}`),
    lock: (n) => locks.run(`k${n}`, (lease) => lease.signal, { signal, leaseMs: LONG_MS }),
    "lock times out": () => rejects(locks.acquire("held", { timeoutMs: 10, signal }), TIMEOUT),
    "lock is aborted": () => abortSoon((signal) => locks.acquire("held", { signal })),
  };
}

export function jobsAndCommands({ group, jobs, counter, signal }: Service): Operations {
  return {
    job: (n) => jobs.run("ok", { id: `j${n}`, key: `k${n}`, signal }),
    "job fails": () => rejects(jobs.run("fail"), { code: "job-failed" }),
    "job saves and finishes": () => jobs.run("finish"),
    "wait for a job is aborted": () => abortSoon((signal) => jobs.run("ok", { signal })),
    "job is cancelled": async (n) => {
      await jobs.add("ok", { id: `j${n}`, delayMs: MONTH_MS });
      await jobs.cancel(`j${n}`);
      await jobs.delete(`j${n}`);
    },
    schedule: async (n) => {
      await useAndClose(jobs.schedule(`s${n}`, MONTH_MS, "ok"), () => group.sync());
      await jobs.unschedule(`s${n}`);
    },
    "new queue and worker": async (n) => {
      const own = group.collection(defineQueue<number>(`queue ${n}`));
      await useAndClose(
        own.work(() => {}),
        () => own.run(1),
      );
      await own.clear();
    },
    "command and query": () => counter.execute("add", { signal }).then(() => counter.query("count", { signal })),
    "live query": () => readFirst(counter.subscribe("count", { signal })),
    "command is rejected": (n) => rejects(counter.execute({ reject: n }), { code: "command-rejected" }),
    "command throws": (n) => rejects(counter.execute({ fail: n }), { code: "command-failed" }),
    "command is aborted": () => abortSoon((signal) => counter.execute("add", { signal })),
    "leader work is aborted": () => abortSoon((signal) => counter.whileLeader(async () => {}, { signal })),
  };
}

export function messages({ network, topic, producer, other, signal }: Service): Operations {
  const echo = network.services.connect(Echo, { timeoutMs: LONG_MS });
  const unserved = network.services.connect(defineService<number, number>("unserved"));
  return {
    call: (n) => echo.call(`${n}`, { signal }),
    "handler throws": (n) => rejects(echo.call(`fail ${n}`), { code: "call-failed" }),
    "call times out": () => rejects(echo.call("hang", { timeoutMs: 10, signal }), TIMEOUT),
    "call is aborted": () => abortSoon((signal) => echo.call("hang", { signal })),
    "no server": () => rejects(unserved.call(1, { timeoutMs: 1, signal }), { outcome: "not-applied" }),
    "new channel": async (n) => {
      const subscription = await topic.subscribe(`room ${n}`, { signal });
      for (const publisher of [other.topic, topic]) await publisher.publish(`room ${n}`, n);
      await readFirst(subscription);
    },
    send: (n) => producer.send(n, { signal }),
    "service client": () => useAndClose(network.services.connect(Echo), (one) => one.call("", { timeoutMs: LONG_MS })),
    consumer: () => useAndClose(network.streams.consume(Ticks), (one) => one.when.subscribed()),
  };
}

export function clientsAndAdapters({ network, group, gatewayUrl, signal, own }: Service): Operations {
  const open = () => connect(gatewayUrl, { token: TOKEN, timeoutMs: 60_000 });
  const client = own(open());
  const [map, locks, jobs] = [client.collection(Values), client.collection(Locks), client.collection(RemoteJobs)];
  jobs.work(() => {}, { concurrency: 64 });
  const sessions = sessionStore(EventEmitter, group, { timeoutMs: LONG_MS });
  const session = (method: string, ...input: unknown[]) =>
    promisify(Reflect.get(sessions, method)).call(sessions, ...input);
  const limits = rateLimitStore(group, { name: "rate-limit", timeoutMs: LONG_MS });
  limits.init({ windowMs: 100 });
  const keyv = keyvStore(group, { evictAboveBytes: 10_000, timeoutMs: LONG_MS });
  const health = fetchHandler(network, { metrics: true });
  return {
    "set, get and delete": async (n) => {
      await map.set(`k${n}`, n, { signal });
      await map.get(`k${n}`);
      await map.delete(`k${n}`);
    },
    transaction: (n) => client.transaction(async (on) => on(map).set(`x${n % 16}`, (await map.get(`x${n % 16}`)) ?? 0)),
    "aborted write": (n) => abortSoon((signal) => map.set("aborted", n, { signal })),
    lock: (n) => locks.run(`k${n}`, () => {}, { signal, leaseMs: LONG_MS }),
    "lock times out": () => rejects(locks.acquire("held", { timeoutMs: 10, signal }), TIMEOUT),
    job: (n) => jobs.add(n, { signal }),
    watch: (n) => readFirst(map.watch({ prefix: `p${n}`, initial: true, synced: true, signal })),
    "dropped client": () => open().collection(Values).get("key"),
    session: async (n) => {
      await session("set", `s${n}`, { cookie: { originalMaxAge: MONTH_MS, expires: new Date(Date.now() + MONTH_MS) } });
      await session("touch", `s${n}`, await session("get", `s${n}`));
      await session("destroy", `s${n}`);
    },
    "rate limit": (n) => limits.increment(`address ${n}`),
    Keyv: (n) => keyv.set(`k${n}`, "value", MONTH_MS).then(() => keyv.get(`k${n}`)),
    probes: () =>
      Promise.all(["livez", "readyz", "metrics"].map((path) => health(new Request(`http://localhost/${path}`)).text())),
  };
}

export function sql({ db, group, signal }: Service): Operations {
  const [outbox, libsql] = [openOutbox(db, group, Jobs), libsqlOf(db)];
  const write = (on: Pick<Database, "query">, n: number, wait = { signal }) =>
    on.query("REPLACE INTO t VALUES (?, ?)", [1 + (n % 16), n], wait);
  return {
    outbox: () => db.batch([outbox.statementOf("ok")]),
    "write and read": (n) => write(db, n).then(() => db.query("SELECT n FROM t WHERE id = 1", [], { signal })),
    "new statements": (n) => db.query(`SELECT ${n} AS c${n}`).then(() => db.query(`REPLACE INTO t VALUES (1, ${n})`)),
    "read fails": (n) => rejects(db.query(`SELECT c${n}`), /no such column/),
    "write fails": () => rejects(db.query("INSERT INTO t VALUES (0, 0)"), /UNIQUE/),
    "aborted write": (n) => abortSoon((signal) => write(db, n, { signal })),
    transaction: (n) => db.transaction((tx) => write(tx, n), { signal }),
    rollback: (n) =>
      rejects(
        db.transaction((tx) => write(tx, n).then(() => raise(new Error("undo")))),
        /undo/,
      ),
    "hot row": () => db.transaction((tx) => tx.query("UPDATE t SET n = n + 1 WHERE id = 0 RETURNING n")),
    connection: () =>
      useAndClose(db.connect(), async (one) => {
        for (const text of ["BEGIN", "REPLACE INTO t VALUES (1, 1)", "COMMIT"]) await one.query(text);
      }),
    libsql: () => selectWith(libsql),
  };
}

/** Each depends on something that stays open. */
export function secondHandles({ network, group, db }: Service): Operations {
  return {
    group: () => network.groups.join("counter", { ...JOIN, machine: Counter }).close(),
    collections: () => network.collections.join("data", JOIN).close(),
    database: () => openDatabase(network, Rows, JOIN).close(),
    outbox: () => openOutbox(db, group, Jobs).close(),
    topic: () => network.topics.open(Chat).close(),
    producer: () => network.streams.produce(Ticks, { lagging: "wait" }).close(),
    gateway: () => gateway({ group, collections: [Values], token: TOKEN }).close(),
    libsqlOf: () => selectWith(libsqlOf(db)),
    "health handlers": () => [handler(network), fetchHandler(network)],
    adapters: () => [
      sessionStore(EventEmitter, group),
      rateLimitStore(group, { name: "rate-limit" }),
      keyvStore(group),
    ],
  };
}

/** Each has a new name, as with one for each tenant. */
export function onlyHandles({ network }: Service): Operations {
  const alone = { expect: 1, timeoutMs: LONG_MS };
  return {
    group: async (n) => {
      await useAndClose(network.collections.join(`group ${n}`, alone), (one) => one.collection(Values).set("key", n));
      // A node keeps the id of each closed group that is still on its disk, to report it.
      await network.groups.discard(`group ${n}`, { erase: true });
    },
    producer: (n) => network.streams.produce(defineStream(`stream ${n}`)).close(),
    consumer: (n) => network.streams.consume(defineStream(`stream ${n}`)).close(),
    topic: (n) => network.topics.open(defineTopic(`topic ${n}`)).close(),
    server: (n) => network.services.serve(defineService<number, number>(`service ${n}`), () => n).close(),
    "service client": (n) => network.services.connect(defineService(`service ${n}`)).close(),
    network: async (n) =>
      useAndClose(await Network.create(`network ${n}`, { listen: "127.0.0.1:0", logger: false }), (one) => {
        handler(one);
        return openDatabase(one, Rows, alone).when.online();
      }),
  };
}

/** Calls to groups that never form, as in a long outage. */
export function outage({ network, signal }: Service): Operations {
  const group = network.collections.join("unformed", JOIN);
  const db = openDatabase(network, defineDatabase("unformed rows", { migrations: ["CREATE TABLE t (n)"] }), JOIN);
  const producer = network.streams.produce(defineStream<number>("unread"));
  const wait = { timeoutMs: 1, signal };
  return {
    write: (n) => rejects(group.collection(Values).set(`k${n}`, n, wait), TIMEOUT),
    sync: () => rejects(group.sync(wait), TIMEOUT),
    lock: (n) => rejects(group.collection(Locks).tryAcquire(`k${n}`, wait), TIMEOUT),
    job: () => rejects(group.collection(Jobs).add("ok", wait), TIMEOUT),
    query: () => rejects(db.query("SELECT 1", [], wait), TIMEOUT),
    transaction: () =>
      rejects(
        db.transaction((tx) => tx.query("SELECT 1"), wait),
        TIMEOUT,
      ),
    online: () => Promise.all([group, db, producer].map(({ when }) => rejects(when.online(wait), TIMEOUT))),
    ready: () => rejects(network.when.ready(wait), TIMEOUT),
    "health handler": () => handler(network),
  };
}
