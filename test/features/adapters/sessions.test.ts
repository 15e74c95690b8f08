// express-session over a group of two nodes, with a server on each.
import { deepEqual, equal, match } from "node:assert/strict";
import { EventEmitter, once } from "node:events";
import { describe, it } from "node:test";
import { promisify } from "node:util";
import express, { type NextFunction, type Request, type Response } from "express";
import session from "express-session";
import { type SessionOptions, sessionStore } from "../../../src/adapters/index.ts";
import { mosaikError } from "../../../src/env/index.ts";
import { defineMap, type Lifetime } from "../../../src/index.ts";
import { Pair, type PairNode } from "./pair.ts";

declare module "express-session" {
  interface SessionData {
    user: string;
    visits: number;
  }
}

/** Emits `slow` with a function that lets the slow request end. */
const requests = new EventEmitter();

function shop({ group }: PairNode, options: SessionOptions = {}) {
  const app = express();
  const store = sessionStore(session.Store, group, options);
  app.use(session({ store, secret: "for the cookie", resave: false, saveUninitialized: false }));
  app.get("/login", (request, response) => {
    request.session.user = "ada";
    request.session.visits = 0;
    response.end("welcome");
  });
  app.get("/user", (request, response) => void response.end(request.session.user ?? "nobody"));
  app.get("/visit", (request, response) => void response.end(`${++request.session.visits!}`));
  app.get("/logout", (request, response) => void request.session.destroy(() => response.end("bye")));
  app.get("/slow", (request, response) => {
    requests.emit("slow", () => response.end(request.session.user));
  });
  app.get("/slow-visit", (request, response) => {
    requests.emit("slow", () => response.end(`${++request.session.visits!}`));
  });
  app.use((error: Error, _: Request, response: Response, __: NextFunction) => {
    response.status(503).end(error.message);
  });
  return app;
}

async function ask(url: string, cookie = ""): Promise<{ text: string; cookie: string }> {
  const response = await fetch(url, { headers: { cookie } });
  const [given = ""] = response.headers.getSetCookie();
  return { text: await response.text(), cookie: given.replace(/;.*/, "") };
}

describe("sessions", () => {
  it("are the same on all nodes, at once", async () => {
    await using pair = await Pair.open();
    const [first, second] = [await pair.serve(shop(pair.first)), await pair.serve(shop(pair.second))];
    const { cookie } = await ask(`${first}/login`);
    for (let visit = 1; visit <= 40; visit += 2) {
      equal((await ask(`${second}/visit`, cookie)).text, `${visit}`);
      equal((await ask(`${first}/visit`, cookie)).text, `${visit + 1}`);
    }
    equal((await ask(`${second}/logout`, cookie)).text, "bye");
    equal((await ask(`${first}/user`, cookie)).text, "nobody");
  });

  for (const path of ["/slow", "/slow-visit"]) {
    it(`stay destroyed when a request that began before ends: ${path}`, async () => {
      await using pair = await Pair.open();
      const [first, second] = [await pair.serve(shop(pair.first)), await pair.serve(shop(pair.second))];
      const { cookie } = await ask(`${first}/login`);
      const begun = once(requests, "slow");
      const slow = ask(`${first}${path}`, cookie);
      const [end] = (await begun) as [() => void];
      await ask(`${second}/logout`, cookie);
      end();
      match((await slow).text, /^(ada|1)$/);
      const sessions = pair.first.group.collection(defineMap("sessions"));
      deepEqual([...sessions.keys()], []);
      equal((await ask(`${second}/user`, cookie)).text, "nobody");
    });
  }

  it("live as long as their cookies, or else for `ttlMs`", async () => {
    await using pair = await Pair.open();
    const { group } = pair.first;
    const store = sessionStore(session.Store, group, { ttlMs: 2_000 });
    const cookie = (maxAge: number | undefined) =>
      Object.assign(new session.Cookie(), { maxAge, originalMaxAge: null });
    const set = (id: string, maxAge: number | undefined): Promise<void> =>
      new Promise((resolve, reject) => {
        const data = { cookie: cookie(maxAge), user: id, visits: 0 };
        store.set(id, data, (error) => (error ? reject(error) : resolve()));
      });
    await Promise.all([set("short", 1_000), set("plain", undefined), set("over", -1)]);
    const sessions = group.collection(defineMap("sessions"));
    const left = [...sessions.keys()].map((id) => [id, Math.ceil(sessions.entry(id)!.expiresInMs! / 1_000)]);
    deepEqual(left.sort(), [
      ["plain", 2],
      ["short", 1],
    ]);
    await group.when.matches(() => sessions.size === 0);
  });

  it("end by the wall clock, or by a TTL while the group is being upgraded", async () => {
    const expires = new Date(Date.now() + 3_600_000);
    const lifetimes: Lifetime[] = [];
    const set = async (_id: string, _data: unknown, lifetime: Lifetime): Promise<void> => {
      lifetimes.push(lifetime);
      if (lifetime.expiresAt === undefined) return;
      throw mosaikError("command-unsupported", "version 1", { details: { members: [] }, hidden: { rejected: [] } });
    };
    const store = sessionStore(session.Store, { collection: () => ({ set }) } as never);
    await promisify(store.set.bind(store))("id", { cookie: { expires } } as never);
    deepEqual([lifetimes[0]?.expiresAt, Math.round(Number(lifetimes[1]?.ttlMs) / 3_600_000)], [expires, 1]);
  });

  it("stay destroyed if the write before is sent again with `ttlMs` during an upgrade", async () => {
    const ids = new Set<string>();
    const set = async (id: string, _: unknown, { expiresAt }: Lifetime): Promise<void> => {
      if (expiresAt === undefined) return void ids.add(id);
      throw mosaikError("command-unsupported", "version 1", { details: { members: [] }, hidden: { rejected: [] } });
    };
    const store = sessionStore(session.Store, {
      collection: () => ({ set, delete: async (id: string) => ids.delete(id) }),
    } as never);
    const save = (id: string) =>
      promisify(store.set.bind(store))(id, { cookie: { expires: new Date(Date.now() + 60_000) } } as never);
    await Promise.all([save("kept"), save("destroyed"), promisify(store.destroy.bind(store))("destroyed")]);
    deepEqual([...ids], ["kept"]);
  });

  it("keep the later of two saves if the first has to be sent again during an upgrade", async () => {
    const saved: unknown[] = [];
    const set = async (_id: string, { step }: { step: number }, { expiresAt }: Lifetime): Promise<void> => {
      if (expiresAt === undefined) return void saved.push(step);
      throw mosaikError("command-unsupported", "version 1", { details: { members: [] }, hidden: { rejected: [] } });
    };
    const store = sessionStore(session.Store, { collection: () => ({ set }) } as never);
    const save = (step: number, expires?: Date) =>
      promisify(store.set.bind(store))("id", { step, cookie: { expires } } as never);
    await Promise.all([save(1, new Date(Date.now() + 60_000)), save(2)]);
    equal(saved.at(-1), 2);
  });

  it("store a new session that is saved again while its first save is pending during an upgrade", async () => {
    for (const expires of [undefined, new Date(Date.now() + 60_000)]) {
      let saved: { step: number } | undefined;
      const update = async (_id: string, next: (now: typeof saved) => typeof saved, { expiresAt }: Lifetime) => {
        if (expiresAt !== undefined)
          throw mosaikError("command-unsupported", "version 1", { details: { members: [] }, hidden: { rejected: [] } });
        saved = next(saved);
      };
      const set = (id: string, data: typeof saved, lifetime: Lifetime) => update(id, () => data, lifetime);
      const store = sessionStore(session.Store, {
        collection: () => ({ set, update, entry: () => undefined }),
      } as never);
      const save = (data: object) => promisify(store.set.bind(store))("id", data as never);
      const loaded = store.createSession({ sessionID: "id" } as never, { step: 2, cookie: { expires } } as never);
      await Promise.all([save({ step: 1, cookie: { expires: new Date(Date.now() + 60_000) } }), save(loaded)]);
      equal(saved?.step, 2);
    }
  });

  it("without a majority a request fails, and with `weak` reads continue", async () => {
    await using pair = await Pair.open();
    const [strong, weak] = [
      await pair.serve(shop(pair.first, { timeoutMs: 200 })),
      await pair.serve(shop(pair.first, { timeoutMs: 200, consistency: "weak" })),
    ];
    // The login must succeed on a busy host too, so it has the default timeout.
    const { cookie } = await ask(`${await pair.serve(shop(pair.first, {}))}/login`);
    await pair.second.network.close();
    await pair.first.group.when.offline();
    match((await ask(`${strong}/user`, cookie)).text, /majority|voters/);
    equal((await ask(`${weak}/user`, cookie)).text, "ada");
  });
});
