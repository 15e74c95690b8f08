// An adapter inherits each new method of its library's base class, and that method may then work on local data only.
// If a test here fails, read the new method. Implement it in the adapter, or list it if inheriting it is harmless.
import { deepEqual, equal, ok, throws } from "node:assert/strict";
import { EventEmitter } from "node:events";
import { test } from "node:test";
import { BaseAdapter } from "@bull-board/api/dist/queueAdapters/base.js";
import fastifySession from "@fastify/session";
import session from "express-session";
import { Server } from "socket.io";
import { Adapter } from "socket.io-adapter";
import { bullBoardAdapter, sessionStore, socketAdapter } from "../../../src/adapters/index.ts";
import { defineQueue, Network } from "../../../src/index.ts";
import { single } from "./single.ts";

/** Lists the methods of `Base` that the adapter does not implement, apart from the harmless ones. */
function unreviewed(adapter: object, { prototype }: { prototype: object }, harmless: readonly string[] = []): string[] {
  const own = Object.getPrototypeOf(adapter) === prototype ? adapter : Object.getPrototypeOf(adapter);
  return Object.getOwnPropertyNames(prototype).filter(
    (name) => name !== "constructor" && !Object.hasOwn(own, name) && !harmless.includes(name),
  );
}

test("a session store implements every storage method, and inherits none", async () => {
  await using node = await single();
  class Future extends fastifySession.MemoryStore {
    rename(): void {}
  }
  const store = sessionStore(Future, node.group);
  equal(store.rename, undefined);
  ok(store instanceof EventEmitter);
  deepEqual(unreviewed(store, fastifySession.MemoryStore), []);
  deepEqual(unreviewed(store, session.MemoryStore), []);
  deepEqual(unreviewed(sessionStore(session.Store, node.group), session.Store, ["regenerate", "load"]), []);
});

test("the socket.io adapter inherits only methods that concern local sockets", async () => {
  await using network = await Network.create("adapters", { logger: false });
  const { adapter } = new Server({ adapter: socketAdapter(Adapter, network) }).of("/");
  const found = unreviewed(adapter, Adapter, [
    "init",
    "addAll",
    "del",
    "_del",
    "delAll",
    "_encode",
    "sockets",
    "socketRooms",
    "apply",
    "computeExceptSids",
  ]);
  await adapter.close();
  deepEqual(found, []);
});

test("the Bull Board adapter inherits only formatting, and the defaults for features that it lacks", async () => {
  await using node = await single();
  const adapter = bullBoardAdapter(BaseAdapter, node.group.collection(defineQueue("mails")));
  deepEqual(
    unreviewed(adapter, BaseAdapter, [
      "getJobDataSchema",
      "getJobNames",
      "setFormatter",
      "format",
      "setVisibilityGuard",
      "isVisible",
      "getDatastoreStats",
      "getArmedJobSchedulerId",
      "supportsJobSchedulerUpdate",
      "supportsJobSchedulerRun",
      "supportsGlobalRateLimit",
      "getConfiguredRateLimit",
      "setConfiguredRateLimit",
      "removeConfiguredRateLimit",
      "getActiveRateLimitTtl",
      "releaseActiveRateLimit",
      "getQueueDefaultJobOptions",
      "hasWorkers",
      "normalizeWorkers",
    ]),
    [],
  );
});

test("the socket.io adapter rejects a group without collections", async () => {
  await using network = await Network.create("plain-group", { listen: "127.0.0.1:0", logger: false });
  const group = network.groups.join("plain", { expect: 1 });
  throws(() => socketAdapter(Adapter, network, { group } as never), { details: { option: "group" } });
});
