// Runs in the Windows build of Node, next to the installed package. The scenarios share three servers, so the first failure ends the run.
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { get } from "node:http";
import { connect } from "node:net";
import { resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { hash } from "../../../src/identity/index.ts";
import type { Step } from "../../lint/docs/programs.ts";
import { Children, endOf, kill, linesOf } from "../../support/children.ts";

equal(process.platform, "win32");

const CLI = resolve("../node_modules/mosaik/dist/cli.js");
const TOKEN = "a-token-that-only-this-test-uses";
const NUMBERS = [1, 2, 3];
const PATIENT = ["--timeout", "60s"];
const env = {
  ...process.env,
  MOSAIK_NETWORK: "shop",
  MOSAIK_BOOTSTRAP: NUMBERS.map((number) => `127.0.0.1:710${number}`).join(),
  MOSAIK_SECRET: "a-secret-for-this-test-only",
  MOSAIK_HTTP_TOKEN: TOKEN,
};
const children = new Children();

const node = (...args: string[]): ChildProcess =>
  children.add(spawn(process.execPath, args, { env, stdio: ["ignore", "pipe", "pipe"] }));

async function scenario(name: string, run: () => Promise<void>): Promise<void> {
  await run();
  console.log(`ok ${name}`);
}

async function outputOf(...args: string[]): Promise<string> {
  const { exitCode, stdout, stderr } = await endOf(node(...args));
  equal(exitCode, 0, `${args.join(" ")}\n${stdout}${stderr}`);
  return stdout.trim();
}

async function until(what: string, isTrue: () => Promise<boolean> | boolean): Promise<void> {
  for (let tries = 0; !(await isTrue()); tries++) {
    ok(tries < 600, `timed out waiting until ${what}`);
    await sleep(100);
  }
}

/** `fetch` cannot connect under Wine 8. */
function statusAt(port: number): Promise<number | undefined> {
  return new Promise((done) => {
    get(`http://127.0.0.1:${port}/readyz`, { agent: false }, (reply) => done(reply.resume().statusCode)).on(
      "error",
      () => done(undefined),
    );
  });
}

function serve(number: number): ChildProcess {
  const ports = ["--listen", `127.0.0.1:710${number}`, "--http", `127.0.0.1:810${number}`];
  const server = node(
    CLI,
    "serve",
    "shop",
    "map:stock",
    "--expect",
    "3",
    "--data-dir",
    `data\\server ${number}`,
    ...ports,
  );
  server.stderr?.on("data", (text) => process.stderr.write(text));
  return server;
}

async function whenReady(numbers: readonly number[]): Promise<void> {
  for (const number of numbers) {
    await until(`server ${number} is ready`, async () => (await statusAt(8100 + number)) === 200);
  }
}

/** Runs code with `stock`, a client's view of the map. */
function asClient(code: string): Promise<string> {
  const urls = JSON.stringify(NUMBERS.map((number) => `http://127.0.0.1:810${number}`));
  const program = `import { defineMap } from "mosaik";
import { connect } from "mosaik/client";
const stock = connect(${urls}, { token: "${TOKEN}" }).collection(defineMap("stock"));
${code}`;
  return outputOf("--input-type=module", "-e", program);
}

await scenario("the README's programs print what it shows", async () => {
  const steps: readonly Step[] = JSON.parse(readFileSync("../readme.json", "utf8"));
  ok(steps.some((step) => "command" in step));
  for (const step of steps) {
    if ("file" in step) writeFileSync(step.file, step.program);
    else {
      const commands = [...step.command.matchAll(/node ([^&]+)/g)].map(([, words = ""]) => words.trim().split(" "));
      const outputs = await Promise.all(commands.map((args) => outputOf(...args)));
      const lines = outputs.filter((output) => output !== "").flatMap((output) => output.split("\n"));
      deepEqual(lines.sort(), step.printed.toSorted());
    }
  }
});

await scenario("three nodes on disk keep every write when one is killed, and when all are", async () => {
  const write = (from: number) =>
    asClient(
      `for (let n = ${from}; n < ${from + 20}; n++) await stock.set("k" + n, String(n).padEnd(50000), { timeoutMs: 60000 });`,
    );
  const servers = NUMBERS.map(serve);
  await whenReady(NUMBERS);
  await write(0);
  await kill(servers[0] as ChildProcess);
  await write(20);
  servers[0] = serve(1);
  await whenReady(NUMBERS);
  await Promise.all(servers.map((server) => kill(server)));
  NUMBERS.forEach(serve);
  await whenReady(NUMBERS);
  const found = await asClient('for (let n = 0; n < 40; n++) console.log((await stock.get("k" + n)).trim());');
  equal(found, Array.from({ length: 40 }, (_, n) => n).join("\n"));
  match(readdirSync("data", { recursive: true }).join(), /log-0+2/, "the log has moved to a second segment");
});

// Wine 8 lets two processes create the same pipe, so it cannot show that a second node is rejected.
await scenario("a node holds the pipe that locks its directory", async () => {
  const socket = connect(
    `\\\\.\\pipe\\mosaik-${hash("mosaik data directory", resolve("data/server 1").toLowerCase())}`,
  );
  await once(socket, "connect");
  socket.destroy();
});

await scenario("a directory on a missing drive is rejected", async () => {
  const program = `const options = { dataDir: process.argv[1] };
require("mosaik").Network.create("shop", options).then((network) => network.close(), ({ code }) => console.log(code));`;
  equal(await outputOf("-e", program, "Q:\\data"), "storage-failed");
});

await scenario("secret, status, set, get and delete", async () => {
  match(await outputOf(CLI, "secret"), /^\S{32,}$/);
  await until("the network is healthy", async () => (await endOf(node(CLI, "status", ...PATIENT))).exitCode === 0);
  await outputOf(CLI, "set", "shop/stock", "thé", '{"left": 3}', ...PATIENT);
  deepEqual(JSON.parse(await outputOf(CLI, "get", "shop/stock", "thé", ...PATIENT)), { left: 3 });
  await outputOf(CLI, "delete", "shop/stock", "thé", ...PATIENT);
  equal((await endOf(node(CLI, "get", "shop/stock", "thé", ...PATIENT))).exitCode, 1);
});

await scenario("doctor measures the disk, and backup reports that it is not supported", async () => {
  match((await endOf(node(CLI, "doctor", "--data-dir", "data", ...PATIENT))).stdout, /ms median.*GiB free/s);
  const { stderr } = await endOf(node(CLI, "backup", "shop", "shop.backup", "--data-dir", "data\\server 1"));
  match(stderr, /not supported on Windows/);
});

await scenario("lock and leader run a command, and a batch file gets one line of advice", async () => {
  const print = (name: string) => [...PATIENT, "--", process.execPath, "-p", `process.env.${name}`];
  match(await outputOf(CLI, "lock", "shop", "a", ...print("MOSAIK_TOKEN")), /^\d+$/);
  match(await outputOf(CLI, "leader", "reports", "--expect", "1", ...print("MOSAIK_TERM")), /^\d+$/);
  writeFileSync("job.cmd", "@echo started");
  const { exitCode, stderr } = await endOf(node(CLI, "lock", "shop", "a", ...PATIENT, "--", "job.cmd"));
  equal(exitCode, 126);
  match(stderr, /^mosaik: cannot run the command: EINVAL\. Batch files.*\n$/);
});

await scenario("the command under a lock ends when mosaik is killed", async () => {
  const program = 'http.createServer((_, reply) => reply.end()).listen(8200, "127.0.0.1", () => console.log("up"))';
  const holder = node(CLI, "lock", "shop", "b", ...PATIENT, "--", process.execPath, "-e", program);
  await once(linesOf(holder), "line");
  const isGone = async () => (await statusAt(8200)) === undefined;
  equal(await isGone(), false);
  await kill(holder);
  await until("the command has ended", isGone);
});

await children.killAll();
console.log("all scenarios passed");
