import { execFile } from "node:child_process";
import { cpSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { request } from "node:http";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { build, type Plugin } from "esbuild";
// @ts-expect-error: a plain script has no types
import { embedSqlite } from "../../../scripts/build-sqlite.mjs";
import { freePort } from "../../support/children.ts";
import { Child } from "../../support/launcher.ts";

const ROOT = fileURLToPath(new URL("../../..", import.meta.url));
/** Of a probe; those of manifests take longer. */
const PROBE_EVERY_MS = 50;
const PROBES_MAX = 1_200;
const START_MS = 60_000;

/** Stands for the name of a StatefulSet's pod in a manifest's environment. Member 1 has the ordinal 0. */
export const POD_NAME = "metadata.name";

/** Puts SQLite into the bundle, as the build does for the package. */
const SQLITE: Plugin = {
  name: "sqlite",
  setup: ({ onLoad }) =>
    onLoad({ filter: /embedded\.ts$/ }, async ({ path }) => {
      const contents = await embedSqlite(path);
      return contents === null ? undefined : { contents };
    }),
};

/** Writes each entry point to `NAME.mjs`, with the options of docs/operating/deploy.md. */
export async function bundle(entryPoints: Record<string, string>, outdir: string): Promise<void> {
  await build({
    absWorkingDir: ROOT,
    entryPoints,
    outdir,
    outExtension: { ".js": ".mjs" },
    bundle: true,
    platform: "node",
    format: "esm",
    target: "node20",
    banner: { js: 'const require = process.getBuiltinModule("node:module").createRequire(import.meta.url);' },
    plugins: [SQLITE],
  });
}

export interface Member {
  readonly process: Child;
  readonly url: string;
  readonly metricsUrl: string;
}

/**
 * Members of one manifest, as processes on this host: `node main.mjs` with the manifest's environment. Each has a separate loopback address, and names lead to
 * these as they do in its cluster. Folders, secret and ports are replaced by what this machine has.
 */
export class Cluster implements AsyncDisposable {
  readonly #folder = mkdtempSync(join(tmpdir(), "mosaik-example-"));
  readonly #env: Readonly<Record<string, string>>;
  /** All of 127.0.0.0/8 leads to this machine. */
  readonly #net = `127.${1 + (process.pid % 250)}.${1 + Math.floor(Math.random() * 250)}`;
  readonly #hosts: Record<string, string[]> = {};
  readonly #children: Child[] = [];
  readonly #port: number;

  private constructor(env: Readonly<Record<string, string>>, port: number) {
    this.#env = env;
    this.#port = port;
    writeFileSync(this.#path("secret"), "a secret for the example\n");
  }

  /** @param assets - files and folders next to `main` that it reads */
  static async of(
    env: Readonly<Record<string, string>>,
    main = "examples/http-service.ts",
    assets: readonly string[] = [],
  ): Promise<Cluster> {
    const cluster = new Cluster(env, await freePort());
    await bundle({ main, names: "test/system/examples/host-names.ts" }, cluster.#folder);
    for (const name of assets) cpSync(join(ROOT, dirname(main), name), cluster.#path(name), { recursive: true });
    return cluster;
  }

  /** @param number - of its address and its volume @param name - that leads to it, perhaps among others */
  async start(number: number, name: string, args: readonly string[] = []): Promise<Member> {
    const address = `${this.#net}.${number}`;
    this.#hosts[name] = [...new Set([...(this.#hosts[name] ?? []), address])];
    writeFileSync(this.#path("hosts"), JSON.stringify(this.#hosts));
    const nodeArgs = ["--import", this.#path("names.mjs"), this.#path("main.mjs"), ...args];
    const scrapePort = await freePort();
    const child = Child.node(`member ${number}`, nodeArgs, {
      env: { ...this.#envOf(number, name, address), SCRAPE_PORT: `${scrapePort}` },
      output: "lines",
    });
    this.#children.push(child);
    const url = (await child.firstLine("its URL", START_MS)).replace(/\/$/, "");
    return { process: child, url, metricsUrl: `http://127.0.0.1:${scrapePort}/metrics` };
  }

  dataDirOf(number: number): string {
    return this.#path(`data-${number}`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#children.map((child) => child.kill()));
    rmSync(this.#folder, { recursive: true });
  }

  #envOf(number: number, name: string, address: string): NodeJS.ProcessEnv {
    const { MOSAIK_BOOTSTRAP = "", MOSAIK_DATA_DIR, MOSAIK_SECRET_FILE, ...env } = this.#env;
    return {
      ...env,
      ...(env["MOSAIK_FORMATION"] === POD_NAME ? { MOSAIK_FORMATION: `${name}-${number - 1}` } : {}),
      ...(MOSAIK_DATA_DIR === undefined ? {} : { MOSAIK_DATA_DIR: this.dataDirOf(number) }),
      ...(MOSAIK_SECRET_FILE === undefined ? {} : { MOSAIK_SECRET_FILE: this.#path("secret") }),
      MOSAIK_LISTEN: `${address}:${this.#port}`,
      MOSAIK_BOOTSTRAP: MOSAIK_BOOTSTRAP.replaceAll(":7000", `:${this.#port}`),
      // Warnings are of members that were stopped on purpose.
      MOSAIK_LOG: "error",
      HOSTS: this.#path("hosts"),
      PORT: "0",
    };
  }

  #path(name: string): string {
    return join(this.#folder, name);
  }
}

/** Status and text. */
export function ask(url: string, method = "GET"): Promise<string> {
  return new Promise((resolve, reject) => {
    const asked = request(url, { method, agent: false, timeout: 20_000 }, async (response) => {
      let text = "";
      for await (const part of response.setEncoding("utf8")) text += part;
      resolve(`${response.statusCode} ${text.trimEnd()}`);
    });
    asked.on("timeout", () => asked.destroy(new Error(`${url} is silent`)));
    asked.on("error", reject).end();
  });
}

/** As a readiness probe sees it. */
export function untilReady({ url }: Member, group = "visits"): Promise<void> {
  return untilAnswer(`${url}/readyz?group=${group}`, /^200 /);
}

export function untilVoters({ metricsUrl }: Member, count: number, group = ""): Promise<void> {
  return untilAnswer(metricsUrl, new RegExp(`^mosaik_group_voters\\{.*group="${group}.*\\} ${count}$`, "m"));
}

async function untilAnswer(url: string, wanted: RegExp): Promise<void> {
  for (let probe = 0; !wanted.test(await ask(url)); probe++) {
    if (probe === PROBES_MAX) throw new Error(`the answer of ${url} never matched ${wanted}`);
    await sleep(PROBE_EVERY_MS);
  }
}

/** A health check's command, in the container of this member. @throws it fails */
export async function check([type, command = "", ...args]: readonly string[], { url }: Member): Promise<void> {
  if (type !== "CMD" || command !== "node") throw new Error(`no way to run ${type} ${command}`);
  const own = args.map((arg) => arg.replace("http://127.0.0.1:8080", url));
  await promisify(execFile)(process.execPath, own);
}
