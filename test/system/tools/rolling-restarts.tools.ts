// The service of docs/start/service.md, from the pack, behind the HAProxy of docs/operating/deploy.md, and deployed as that page says.
import { deepEqual, equal, ok } from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { Agent, get } from "node:http";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { pack } from "../../compat/package/pack.ts";
import { installWithNpm } from "../../compat/package/project.ts";
import { Children, freePortRange, kill } from "../../support/children.ts";
import { ROOT } from "../../support/root.ts";
import { findHaproxy } from "./proxy-programs.ts";

/** Each one restarts all hosts. */
const DEPLOYS = 20;
const HOSTS = [1, 2, 3];
const CALLERS = 16;
/** Offsets from the first port, to which a host's number is added. */
const PORTS = { proxy: 0, http: 0, member: 3 } as const;

/** Keeps the service on loopback, and delays its handler as an application's own work would, so that each restart meets requests in flight. */
const PRELOAD = `
import { Server } from "node:http";
const { listen } = Server.prototype;
Server.prototype.listen = function (port) {
  const [handle] = this.listeners("request");
  this.off("request", handle).on("request", (...exchange) => setTimeout(handle, 400 * Math.random(), ...exchange));
  return listen.call(this, port, "127.0.0.1");
};`;

function blockOf(page: string, language: string, heading = ""): string {
  const content = readFileSync(join(ROOT, "docs", page), "utf8");
  const block = new RegExp(`${heading}\n.*?\`\`\`${language}\n(.*?)\`\`\``, "s").exec(content)?.[1];
  ok(block !== undefined, `${page} has no ${language} block`);
  return block;
}

class Deployment implements AsyncDisposable {
  readonly #folder = mkdtempSync(join(tmpdir(), "mosaik-rolling-"));
  readonly #adminSocket = join(this.#folder, "admin.sock");
  readonly #children = new Children();
  readonly #services = new Map<number, ChildProcess>();
  readonly #firstPort: number;
  readonly #signal: AbortSignal;

  constructor(firstPort: number, signal: AbortSignal) {
    this.#firstPort = firstPort;
    this.#signal = signal;
  }

  get url(): string {
    return `http://${this.#address(PORTS.proxy)}/`;
  }

  async start(): Promise<void> {
    writeFileSync(join(this.#folder, "package.json"), "{}");
    await installWithNpm(this.#folder, (await pack(this.#folder)).path);
    writeFileSync(join(this.#folder, "preload.mjs"), PRELOAD);
    writeFileSync(join(this.#folder, "service.mjs"), blockOf("start/service.md", "js"));
    await Promise.all(HOSTS.map((host) => this.#startService(host)));
    const config = blockOf("operating/deploy.md", "text", "### HAProxy")
      .replace(/host-(\d):8080/g, (_, host) => this.#address(PORTS.http + Number(host)))
      .replace("bind :8080", `bind ${this.#address(PORTS.proxy)}`)
      .replace("/run/haproxy/admin.sock", this.#adminSocket);
    writeFileSync(join(this.#folder, "haproxy.cfg"), config);
    const { path, env } = findHaproxy();
    await this.#untilReady(PORTS.proxy, this.#spawn(path, ["-q", "-f", "haproxy.cfg"], env));
  }

  /** Takes the steps of the page's script, with its commands for HAProxy. */
  async deploy(): Promise<void> {
    const script = blockOf("operating/deploy.md", "sh", "### HAProxy");
    const [drain = "", resume = ""] = script.match(/(?<=echo ").*(?=")/g) ?? [];
    for (const host of HOSTS) {
      await this.#command(drain, host);
      const child = this.#services.get(host) as ChildProcess;
      await kill(child, "SIGTERM");
      equal(child.exitCode, 0);
      await this.#startService(host);
      await this.#command(resume, host);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#children.killAll();
    rmSync(this.#folder, { recursive: true });
  }

  async #command(command: string, host: number): Promise<void> {
    const socket = connect(this.#adminSocket);
    socket.write(`${command.replace("$host", `host-${host}`)}\n`);
    equal((await text(socket)).trim(), "", command);
  }

  async #startService(host: number): Promise<void> {
    const child = this.#spawn(process.execPath, ["--import", "./preload.mjs", "service.mjs"], {
      MOSAIK_BOOTSTRAP: HOSTS.map((one) => this.#address(PORTS.member + one)).join(),
      MOSAIK_DATA_DIR: `data-${host}`,
      MOSAIK_EXPECT: `${HOSTS.length}`,
      MOSAIK_LISTEN: this.#address(PORTS.member + host),
      MOSAIK_LOG: "error",
      MOSAIK_SECRET: "a secret for the hosts of this test",
      PORT: `${this.#firstPort + PORTS.http + host}`,
    });
    this.#services.set(host, child);
    await this.#untilReady(PORTS.http + host, child);
  }

  #spawn(path: string, args: readonly string[], env: NodeJS.ProcessEnv | undefined): ChildProcess {
    return this.#children.add(spawn(path, args, { cwd: this.#folder, env, stdio: ["ignore", "ignore", "inherit"] }));
  }

  async #untilReady(port: number, child: ChildProcess): Promise<void> {
    while ((await ask(`http://${this.#address(port)}/readyz?group=visits`, false)).slice(0, 3) !== "200") {
      equal(child.exitCode, null, `${child.spawnargs.join(" ")} has exited`);
      await sleep(100, undefined, { signal: this.#signal });
    }
  }

  #address(port: number): string {
    return `127.0.0.1:${this.#firstPort + port}`;
  }
}

/** Never retries. Resolves with the status and the body, or with the error. */
async function ask(url: string, agent: Agent | false): Promise<string> {
  try {
    const [response] = await once(get(url, { agent }), "response");
    return `${response.statusCode} ${(await text(response)).trim()}`;
  } catch (error) {
    return `${error}`;
  }
}

it(`the manual's service loses no request in ${DEPLOYS} rolling restarts`, { timeout: 1_800_000 }, async (t) => {
  await using deployment = new Deployment(await freePortRange(7), t.signal);
  await deployment.start();
  const agent = new Agent({ keepAlive: true });
  t.after(() => agent.destroy());
  const visits: number[] = [];
  const failures: string[] = [];
  let isOver = false;
  // Most callers keep their connections, and the others open one for each request.
  const callers = Array.from({ length: CALLERS }, async (_, caller) => {
    while (!isOver) {
      const answer = await ask(deployment.url, caller % 4 > 0 && agent);
      if (answer.startsWith("200 visit ")) visits.push(Number(answer.split(" ")[2]));
      else return void failures.push(answer);
    }
  });
  try {
    while (visits.length < CALLERS && failures.length === 0) await sleep(50, undefined, { signal: t.signal });
    for (let count = 0; count < DEPLOYS && failures.length === 0; count++) await deployment.deploy();
  } finally {
    isOver = true;
  }
  await Promise.all(callers);
  t.diagnostic(`${visits.length} requests succeeded`);
  deepEqual(failures, []);
  const miscounted = visits.sort((a, b) => a - b).findIndex((visit, at) => visit !== at + 1);
  equal(miscounted, -1, "each request is counted exactly once");
});
