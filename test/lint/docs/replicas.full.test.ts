// Three copies of each example that looks for peers find each other, become ready, and do not crash.
import { deepEqual } from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { build } from "esbuild";
import { ROOT } from "../../support/root.ts";
import { ENTRY_POINTS, freePorts } from "./programs.ts";
import { replicatedExamples } from "./replicas.ts";

/** Examples that need more than three processes on loopback, by a word in them. */
const TESTED_ELSEWHERE = [
  // They need an issuer: see `test/features/access`.
  "mosaik/stores",
  "mosaik/tickets",
  // They need a TDX guest: see `test/features/tdx`.
  "mosaik/tdx",
  // It runs on one node, after the others are lost: see `test/features/groups/formation/recover.test.ts`.
  ".recover(",
  // They need SvelteKit or Nuxt: see `test/compat/package`.
  "$app/",
  "import.meta.prerender",
  // It is the only member: see `test/features/gateway`.
  "{ expect: 1 }",
];
/** Reports to the test once the node has met both others and is ready. It also stands in for the registry of the discovery guide. */
const WATCHER = `
import { Network as Watched } from "mosaik";
globalThis.fetch = async () => Response.json(process.env.MOSAIK_BOOTSTRAP.split(","));
for (const method of ["create", "fromEnv"]) {
  const start = Watched[method];
  Watched[method] = async (...given) => {
    const network = await start(...given);
    // An example that ends would otherwise be gone before the third copy starts.
    await network.discovery.when.found({ minimumOf: 2 });
    for (const end of ["close", Symbol.asyncDispose]) Object.defineProperty(network, end, { value: async () => {} });
    setTimeout(() => network.when.ready().then(() => process.send("ready")), 100);
    return network;
  };
}
`;

const folder = mkdtempSync(join(tmpdir(), "mosaik-replicas-"));
symlinkSync(join(ROOT, "node_modules"), join(folder, "node_modules"));
after(() => rmSync(folder, { recursive: true }));

/** Moves the example to loopback and a temporary folder. It adds no option that the example lacks. */
function onThisHost(program: string): string {
  return program
    .replace(/listen: "[^"]+"/, "listen: process.env.MOSAIK_LISTEN")
    .replace(/bootstrap: "[^"]+"/, "bootstrap: process.env.MOSAIK_BOOTSTRAP")
    .replace(/`\$\{host\}:7000`/, "host")
    .replace(/\.listen\(\d+(, "127\.0\.0\.1")?\)/, '.listen(0, "127.0.0.1")')
    .replace(/\.listen\(\{ port: \d+.*?\}\)/, '.listen({ port: 0, host: "127.0.0.1" })')
    .replace("break; // closes the consumer", "") // A producer is ready only while it has a consumer.
    .replaceAll('"/var/lib/shop"', '"."');
}

async function bundle(program: string, outfile: string): Promise<void> {
  writeFileSync(join(folder, "watcher.mjs"), WATCHER);
  const contents = `import ${JSON.stringify(join(folder, "watcher.mjs"))};\n${onThisHost(program)}`;
  await build({
    stdin: { contents, loader: "ts", resolveDir: join(ROOT, "examples/own-store") },
    ...{ outfile, alias: ENTRY_POINTS, packages: "external", logLevel: "error" },
    ...{ bundle: true, platform: "node", format: "esm", target: "node20" },
  });
}

/** The files that `drizzle-kit generate` would write for the schema of the SQLite guide. */
function writeMigrations(cwd: string): void {
  mkdirSync(join(cwd, "drizzle/meta"), { recursive: true });
  writeFileSync(join(cwd, "drizzle/meta/_journal.json"), JSON.stringify({ entries: [{ tag: "0000_orders" }] }));
  writeFileSync(join(cwd, "drizzle/0000_orders.sql"), "CREATE TABLE orders (id integer PRIMARY KEY, item text);");
}

function outcomeOf(copy: ChildProcess): Promise<string> {
  const exited = once(copy, "exit").then(([code]) => `exited with ${code}`);
  return Promise.race([once(copy, "message").then(([message]) => message), exited]);
}

for (const [at, { place, program }] of replicatedExamples().entries()) {
  if (TESTED_ELSEWHERE.some((word) => program.includes(word))) continue;
  it(place, { timeout: 60_000 }, async (t) => {
    const main = join(folder, `${at}.mjs`);
    await bundle(program, main);
    const { base, claim } = await freePorts();
    t.after(() => claim.close());
    const addresses = [0, 1, 2].map((copy) => `127.0.0.1:${base + copy}`);
    const copies = addresses.map((address, copy) => {
      const cwd = join(folder, `${at}-${copy}`);
      mkdirSync(cwd);
      if (program.includes("readMigrationFiles")) writeMigrations(cwd);
      const env = {
        ...{ MOSAIK_LISTEN: address, MOSAIK_BOOTSTRAP: addresses.join(), MOSAIK_SECRET: "a secret of this test only" },
        ...{ PORT: "0", HOST: "127.0.0.1", MOSAIK_HTTP_TOKEN: "a-token-of-this-test-only" },
        MOSAIK_EXPECT: "3",
        ...{ MOSAIK_LOG: "error", NODE_IDENTITY: String(copy + 1).repeat(64) },
      };
      return spawn(process.execPath, [main], { cwd, env, stdio: ["ignore", "ignore", "inherit", "ipc"] });
    });
    const closed = Promise.all(copies.map((copy) => once(copy, "close")));
    t.after(async () => {
      for (const copy of copies) copy.kill("SIGKILL");
      await closed;
    });
    deepEqual(await Promise.all(copies.map(outcomeOf)), ["ready", "ready", "ready"]);
    // The example's first calls run now.
    await sleep(500);
    deepEqual(
      copies.map(({ exitCode }) => exitCode ?? 0),
      [0, 0, 0],
    );
  });
}
