// Written against version 0.3.0. Later versions must compile and run it unchanged.
import { ok } from "node:assert/strict";
import { defineMap, Network } from "mosaik";
import { keyvStore } from "mosaik/adapters";

const network = await Network.create("web", { listen: "127.0.0.1:0", logger: false });
const group = network.collections.join("web", { expect: 1 });

const sessions = group.collection(defineMap<string, { user: string }>("sessions"));
await sessions.set("id", { user: "ada" }, { expiresAt: Date.now() + 3_600_000 });
ok(sessions.entry("id")?.expiresInMs !== undefined);

const cache = keyvStore(group, { name: "cache", evictAboveBytes: 1_000_000 });
await cache.set("page", "<p>", 600_000);

console.log(sessions.get("id")?.user, await cache.get("page"));
await network.close();
