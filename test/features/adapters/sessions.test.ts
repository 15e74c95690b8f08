// express-session over a group of two nodes, with a server on each.
import { deepEqual, equal, match } from "node:assert/strict";
import { EventEmitter, once } from "node:events";
import { describe, it } from "node:test";
import express, { type NextFunction, type Request, type Response } from "express";
import session from "express-session";
import { type SessionOptions, sessionStore } from "../../../src/adapters/index.ts";
import { defineMap } from "../../../src/index.ts";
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
