// A real Prometheus scrapes a live group of three, with the alert rules and the dashboard's queries that users get.
import { deepEqual, ok } from "node:assert/strict";
import type { ChildProcess } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
// @ts-expect-error: a plain script has no types
import { dashboard } from "../../../observability/grafana.mjs";
import { forkProgram, freePorts, kill, nextMessage } from "../../support/children.ts";
import { ROOT } from "../../support/root.ts";
import { Prometheus } from "./prometheus.ts";

const DEADLINE_MS = 250_000;
const POLL_MS = 250;

// A run that takes too long gets this signal. Without an orderly exit Prometheus would go on.
process.once("SIGTERM", () => process.exit(1));

const folder = mkdtempSync(join(tmpdir(), "mosaik-prometheus-"));
let server: Prometheus;
let members: Member[] = [];

/** A node in a separate process, which comes back at the same addresses and with its disk. */
class Member {
  readonly #options: object;
  #process: ChildProcess | undefined;

  constructor(options: object) {
    this.#options = options;
  }

  /** Resolves when the node is ready. */
  async start(): Promise<void> {
    this.#process = forkProgram("test/system/tools/monitored-node.ts", [JSON.stringify(this.#options)]);
    await nextMessage(this.#process, { signal: AbortSignal.timeout(DEADLINE_MS) });
  }

  async restart(): Promise<void> {
    await kill(this.#process as ChildProcess, "SIGTERM");
    await this.start();
  }

  async kill(): Promise<void> {
    if (this.#process !== undefined) await kill(this.#process);
  }
}

/** Writes the rules with shorter waits. @param minute - so many seconds stand for a minute */
function writeRules(minute: number): void {
  const rules = readFileSync(join(ROOT, "observability/mosaik.rules.yml"), "utf8");
  const waits = { "for: 30s": `for: ${minute}s`, "for: 5m": `for: ${5 * minute}s` };
  const shorter = Object.entries(waits).reduce((text, [usual, short]) => {
    ok(text.includes(usual));
    return text.replaceAll(usual, short);
  }, rules);
  writeFileSync(join(folder, "mosaik.rules.yml"), shorter);
}

/** Waits until a question has this answer. */
async function until<T>(ask: () => Promise<T>, wanted: T): Promise<void> {
  const endMs = Date.now() + DEADLINE_MS;
  for (;;) {
    const answer = await ask().catch((error: unknown) => String(error));
    if (answer === wanted) return;
    if (Date.now() > endMs) throw new Error(`still ${answer}, and not ${wanted}`);
    await sleep(POLL_MS);
  }
}

describe("a real Prometheus", () => {
  before(async () => {
    const ports = await freePorts(7);
    const [own = 0, ...others] = ports;
    const addresses = others.slice(0, 3).map((port) => `127.0.0.1:${port}`);
    members = addresses.map((listen, at) => {
      const dataDir = join(folder, `node-${at}`);
      return new Member({ listen, dataDir, port: others[3 + at], bootstrap: addresses.join() });
    });
    const beginMs = Date.now();
    await Promise.all(members.map((member) => member.start()));
    // A node should restart within a minute. These do so within twice the time of their first start, which is long on a busy machine.
    writeRules(Math.ceil(Math.max(4, (2 * (Date.now() - beginMs)) / 1_000)));
    const targets = others.slice(3).map((port) => `127.0.0.1:${port}`);
    server = new Prometheus(folder, own, targets);
    await until(async () => (await server.query("mosaik_node_info")).length, 3);
  });
  after(async () => {
    await Promise.all(members.map((member) => member.kill()));
    await server?.close();
    rmSync(folder, { recursive: true, force: true });
  });

  it("has data for each panel of the dashboard", async () => {
    for (const { title, targets = [] } of dashboard().panels) {
      for (const { expr } of targets) {
        const asked = expr
          .replaceAll(/\$(cluster|namespace|job|network|group)/g, ".*")
          .replaceAll("$__rate_interval", "10s")
          .replace("offset 5m", "offset 2s");
        await until(async () => (await server.query(asked)).length > 0, true).catch((error: unknown) => {
          throw new Error(`no data for ${title}: ${asked}`, { cause: error });
        });
      }
    }
  });

  it("raises no alert while the nodes are restarted one by one", async () => {
    for (const member of members) await member.restart();
    await until(async () => (await server.query("mosaik_group_online == 1")).length, 6);
    deepEqual(await server.query('count_over_time(ALERTS{alertstate="firing"}[10m])'), []);
  });

  it("raises one alert for a group when a voter is killed, and another one when it has lost its majority", async () => {
    writeRules(1);
    server.reload();
    await members[0]?.kill();
    await until(() => server.firing(), "MosaikVoterMissing carts, MosaikVoterMissing orders");
    await members[1]?.kill();
    await until(() => server.firing(), "MosaikGroupStopped carts, MosaikGroupStopped orders");
  });
});
