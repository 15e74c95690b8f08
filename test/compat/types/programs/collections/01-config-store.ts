// A config store with watch: conditional writes, a strong read, changes of some keys alone.
import { createServer } from "node:http";
import { defineMap, MosaikError, Network } from "mosaik";
import { z } from "zod";

const Flags = defineMap("flags", {
  schema: z.object({ on: z.boolean(), percent: z.number().min(0).max(100).default(0) }),
});

const network = await Network.create("config", {
  secret: process.env["MOSAIK_SECRET"],
  bootstrap: "config.default.svc:7000",
  dataDir: "./data",
});
const config = network.collections.join("config", { expect: 3 });
const flags = config.collection(Flags);
await config.when.online({ signal: AbortSignal.timeout(60_000) });

const { position, result } = await flags.update("checkout", (now) => ({ on: true, percent: (now?.percent ?? 0) + 10 }));
console.log(`at ${position}: ${result.percent} %`); // no `?.`: `next` never gave undefined

const seen = flags.entry("checkout");
const { result: written } = await flags.set("checkout", { on: false }, { ifPosition: seen?.position ?? 0 });
if (!written) console.log("changed meanwhile:", flags.get("checkout"));

createServer(async (request, response) => {
  try {
    if (request.headers["cache-control"] === "no-cache") await config.sync({ timeoutMs: 500 });
    response.end(JSON.stringify(flags.get(request.url?.slice(1) ?? "") ?? null));
  } catch (error) {
    response.writeHead(MosaikError.is(error, "group-offline", "not-ready") ? 503 : 500).end();
  }
}).listen(8080);

for await (const change of flags.watch({ initial: true, where: (key) => key.startsWith("shop/") })) {
  console.log(change.key, change.type === "set" ? `${change.value.percent} %` : `gone, was ${change.value.on}`);
}
