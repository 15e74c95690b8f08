// Starts the whole exchange on this host, with its data in `data/` next to this file. docs/guides/several-programs.md walks through it.
//
//   node --import tsx examples/exchange/start.ts              # all nine processes, until Ctrl-C
//   node --import tsx examples/exchange/start.ts matcher-2    # only those that you name
import { spawn } from "node:child_process";
import { join } from "node:path";
import { createInterface } from "node:readline";

const REPLICAS = { gateway: 2, matcher: 3, settlement: 3, ticker: 1 };
const { FIRST_HTTP_PORT = 8081, FIRST_NODE_PORT = 7001 } = process.env;

const nodes = Object.entries(REPLICAS)
  .flatMap(([program, length]) => Array.from({ length }, (_, at) => ({ program, name: `${program}-${at + 1}` })))
  .map((node, at) => ({ ...node, address: `127.0.0.1:${Number(FIRST_NODE_PORT) + at}` }));
const names = nodes.map(({ name }) => name);

const wanted = process.argv.length > 2 ? process.argv.slice(2) : names;
for (const name of wanted) if (!names.includes(name)) throw new Error(`expected one of ${names}, got ${name}`);

for (const [at, { program, name, address }] of nodes.entries()) {
  if (!wanted.includes(name)) continue;
  const env = {
    ...process.env,
    MOSAIK_BOOTSTRAP: nodes.map((node) => node.address).join(),
    MOSAIK_DATA_DIR: join(import.meta.dirname, "data", name),
    MOSAIK_EXPECT: "3",
    MOSAIK_LISTEN: address,
    PORT: `${Number(FIRST_HTTP_PORT) + at}`, // only gateways use it
  };
  const child = spawn(process.execPath, [...process.execArgv, join(import.meta.dirname, `${program}.ts`)], { env });
  const print = (line: string): void => console.log(`${name.padEnd(12)} | ${line}`);
  print(`pid ${child.pid}, at ${address}`);
  for (const input of [child.stdout, child.stderr]) createInterface({ input }).on("line", print);
  child.on("close", (code, signal) => print(`exited with ${signal ?? code}`));
  process.once("SIGTERM", () => child.kill());
}
process.once("SIGINT", () => console.log("stopping")); // Ctrl-C reaches the children too
