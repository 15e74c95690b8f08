// Written against version 0.2.0, with the upgrade step of 0.14.0 for the name of a rate limit.
import { equal } from "node:assert/strict";
import { EventEmitter } from "node:events";
import { Network } from "mosaik";
import { keyvStore, rateLimitStore, sessionStore, socketAdapter } from "mosaik/adapters";

const network = await Network.create("web", { listen: "127.0.0.1:0", logger: false });
const group = network.collections.join("web", { expect: 1 });

const cache = keyvStore(group, { name: "cache", consistency: "strong", timeoutMs: 30_000 });
await cache.set("page", "<p>", 60_000);
equal(await cache.get("page"), "<p>");

const limits = rateLimitStore(group, { name: "rate-limit" });
limits.init({ windowMs: 60_000 });
await limits.increment("client");
equal((await limits.increment("client")).totalHits, 2);

/** The part of express-session's `Store` that this program uses. */
declare class SessionMethods {
  set(id: string, session: object, done: (error?: unknown) => void): void;
  get(id: string, done: (error: unknown, session?: { user: string }) => void): void;
}
const Store = class extends EventEmitter {} as unknown as typeof SessionMethods;
const sessions = sessionStore(Store, group, { ttlMs: 60_000 });
equal(
  await new Promise((done) => sessions.set("id", { cookie: {}, user: "ada" }, (error) => done(error ?? "saved"))),
  "saved",
);
console.log(await new Promise((done) => sessions.get("id", (error, session) => done(error ?? session?.user))));
await network.close();

/** This needs socket.io, so it is only compiled. */
export function adapterFor<Adapter extends object>(Base: { prototype: Adapter }): (namespace: unknown) => Adapter {
  return socketAdapter(Base, network, { name: "chat" });
}
