// node main.mjs bun|workerd PROGRAM: starts a gateway, and prints what a client in that runtime gets from it.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { defineLocks, defineMap, defineQueue, Network } from "mosaik";
import { gateway } from "mosaik/gateway";

const [runtime, program] = process.argv.slice(2);
const token = "a-token-for-this-test";
const network = await Network.create("shop", { listen: "127.0.0.1:0", logger: false });
const group = network.collections.join("shop", { expect: 1 });
const collections = [defineMap("stock"), defineLocks("doors"), defineQueue("jobs")];
const server = createServer(gateway({ group, collections, token })).listen(0, "127.0.0.1");
await once(server, "listening");
const address = `127.0.0.1:${server.address().port}`;

function start(...args) {
  const child = spawn(program, args, {
    stdio: ["ignore", "inherit", "inherit", "pipe"],
    timeout: 60_000,
    killSignal: "SIGKILL",
  });
  process.on("exit", () => child.kill("SIGKILL"));
  return child;
}

if (runtime === "bun") process.exit((await once(start("script.mjs", `http://${address}/`, token), "exit"))[0] ?? 1);

const { exports } = JSON.parse(readFileSync("node_modules/mosaik/package.json", "utf8"));
// `globalOutbound` sends every `fetch` to the gateway.
const config = `using Workerd = import "/workerd/workerd.capnp";
const config :Workerd.Config = (
  sockets = [(name = "http", address = "127.0.0.1:0", http = (), service = "edge")],
  services = [
    (name = "gateway", external = (address = "${address}", http = ())),
    (name = "edge", worker = (
      compatibilityDate = "2025-06-01",
      globalOutbound = "gateway",
      bindings = [(name = "URL", text = "http://${address}/"), (name = "TOKEN", text = "${token}")],
      modules = [
        (name = "edge.mjs", esModule = embed "edge.mjs"),
        (name = "use-client.mjs", esModule = embed "use-client.mjs"),
        (name = "mosaik/client", esModule = embed "node_modules/mosaik/${exports["./client"].workerd}"),
      ],
    )),
  ],
);`;
writeFileSync("config.capnp", config);
const child = start("serve", "config.capnp", "--control-fd=3").on("exit", () => process.exit(1));
const { port } = JSON.parse(await once(child.stdio[3], "data"));
const get = async (path) => (await fetch(`http://127.0.0.1:${port}/${path}`)).text();
console.log(...new Set(await Promise.all([..."abcdefgh"].map(get))));
await get("abandon");
console.log(await get("later"));
process.exit(0);
