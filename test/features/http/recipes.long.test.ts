// The Fastify and Hono recipes, each as one of three nodes. `test/compat/package/frameworks.ts` runs all recipes as real processes.
import { deepEqual, equal } from "node:assert/strict";
import { once } from "node:events";
import { get, type ServerResponse } from "node:http";
import { it, type TestContext } from "node:test";
import { transformSync } from "esbuild";
import fastify, { type FastifyInstance } from "fastify";
import { Hono } from "hono";
import { closeServer, fetchHandler, handler } from "../../../src/http/index.ts";
import { defineMap, Network } from "../../../src/index.ts";
import { recipeOf } from "../../lint/docs/recipes.ts";

const MODULES = {
  fastify: { default: fastify },
  hono: { Hono },
  mosaik: { defineMap, Network },
  "mosaik/http": { closeServer, fetchHandler, handler },
};

/** Runs a recipe's file with variables that point to two other nodes. */
async function start<Exports>(t: TestContext, heading: string, file: string, modules: object = MODULES) {
  const first = await Network.create("shop", { listen: "127.0.0.1:0", logger: false });
  const bootstrap = first.status().addresses;
  const others = [first, await Network.create("shop", { listen: "127.0.0.1:0", logger: false, bootstrap })];
  t.after(() => Promise.all(others.map((other) => other.close())));
  const code = transformSync(recipeOf(heading).get(file) ?? "", { loader: "ts" })
    .code.replace(/^import (\w+) from/gm, "import { default: $1 } from")
    .replace(/^import (.+) from (".+");/gm, "const $1 = modules[$2];")
    .replaceAll("export const", "const");
  const AsyncFunction = (async () => {}).constructor;
  const variables = { MOSAIK_LISTEN: "127.0.0.1:0", MOSAIK_BOOTSTRAP: bootstrap.join(), HOST: "127.0.0.1", PORT: "0" };
  const { env } = process;
  process.env = { ...env, ...variables, MOSAIK_EXPECT: "3" };
  try {
    const exports = (await AsyncFunction("modules", `${code}return { app, network };`)(modules)) as Exports;
    return { ...exports, formGroup: () => others.map((other) => other.collections.join("web", { expect: 3 })) };
  } finally {
    process.env = env;
  }
}

async function checkServing(get: (path: string) => Promise<Response> | Response, formGroup: () => unknown) {
  const statusOf = async (path: string): Promise<number> => (await get(path)).status;
  deepEqual([await statusOf("/livez"), await statusOf("/readyz"), await statusOf("/metrics")], [200, 503, 404]);
  formGroup();
  deepEqual(await (await get("/")).json(), { visits: 1 });
  while ((await statusOf("/readyz")) !== 200) await new Promise((resolve) => setTimeout(resolve, 20));
}

it("the Fastify recipe becomes ready, serves, and closes its node on SIGTERM, even if a WebSocket stays open", async (t) => {
  const listeners = new Map<string, () => Promise<void>>();
  t.mock.method(process, "once", (signal: string, listener: () => Promise<void>) => listeners.set(signal, listener));
  const { app, network, formGroup } = await start<{ app: FastifyInstance; network: Network }>(
    t,
    "Fastify",
    "server.ts",
  );
  t.after(() => app.close());
  await checkServing((path) => fetch(app.listeningOrigin + path), formGroup);
  get(app.listeningOrigin, { headers: { connection: "upgrade", upgrade: "websocket" } }).on("error", () => {});
  await once(app.server, "upgrade");
  await listeners.get("SIGTERM")?.();
  equal(network.status().closing, true);
});

it("the Fastify recipe lets a plugin end its event stream", async (t) => {
  t.mock.method(process, "once", () => {});
  const withEvents = (options: object) => {
    const app = fastify(options);
    app.register(async (plugin) => {
      let stream: ServerResponse | undefined;
      plugin.get("/events", (_request, reply) => {
        stream = reply.hijack().raw;
        stream.write("hello, ");
      });
      plugin.addHook("preClose", async () => void stream?.end("goodbye"));
    });
    return app;
  };
  const modules = { ...MODULES, fastify: { default: withEvents } };
  const { app } = await start<{ app: FastifyInstance }>(t, "Fastify", "server.ts", modules);
  const events = await fetch(`${app.listeningOrigin}/events`);
  const [text] = await Promise.all([events.text(), app.close()]);
  equal(text, "hello, goodbye");
});

it("the Hono recipe becomes ready, serves, and is not ready once its node closes", async (t) => {
  const { app, network, formGroup } = await start<{ app: Hono; network: Network }>(t, "Hono", "app.ts");
  t.after(() => network.close());
  await checkServing((path) => app.request(path), formGroup);
  await network.close();
  equal((await app.request("/readyz")).status, 503);
});
