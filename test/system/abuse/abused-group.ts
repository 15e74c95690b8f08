import { deepEqual, ok } from "node:assert/strict";
import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { Network } from "../../../src/index.ts";
import { nextMessage } from "../../support/children.ts";
import { program } from "../../support/program.ts";
import { endAll, flood, hello, peer } from "./attacker.ts";
import type { Attack, Ports } from "./attacks.ts";
import { MEMBERS, NETWORK, type Report, SECRET, type VictimMessage } from "./protocol.ts";

/** Largest allowed growth of memory. It is measured after garbage collections, so only memory that is kept counts. */
const RSS_GROWTH_BYTES_MAX = 64 * 1024 * 1024;
const WARM_UP_MS = 1_000;

/** The effect of one attack on the victim. */
export interface AttackEffect {
  readonly commands: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly maxMs: number;
  readonly leaderChanges: number;
  /** Growth of memory since the siege began. */
  readonly rssGrowthBytes: number;
  readonly notes: readonly string[];
}

/**
 * Runs a group of three in a separate process, with an honest client that executes commands continuously. The
 * attackers run in this process.
 */
export class AbusedGroup {
  readonly ports: Ports;
  readonly #child: ChildProcess;
  readonly #baseline: Report;

  private constructor(child: ChildProcess, ports: Ports, baseline: Report) {
    this.#child = child;
    this.ports = ports;
    this.#baseline = baseline;
  }

  static async begin(): Promise<AbusedGroup> {
    const { path, options } = program("test/system/abuse/victim.ts");
    const child = fork(path, { execArgv: ["--expose-gc", ...options] });
    const ready = await nextMessage<VictimMessage>(child);
    ok(ready.type === "ready");
    // Memory that the first connections allocate permanently is not a leak, so it is part of the baseline.
    await flood(WARM_UP_MS, 8, async (number) => {
      const socket = await peer(ready.ports.leader, number % 8);
      socket.write(hello(socket, {}, "some other secret", number % 8));
      await once(socket.resume(), "close");
    });
    await newcomer(ready.ports);
    return new AbusedGroup(child, ready.ports, await ask(child));
  }

  end(): void {
    endAll();
    this.#child.kill();
  }

  /**
   * Runs an attack, then asserts that the group is unharmed. Every command was acknowledged and applied once. There was
   * one leader in one term all the time. No memory and no link is kept, and an honest node can still join. No time is
   * asserted.
   */
  async runAttack(attack: Attack): Promise<AttackEffect> {
    const earlier = await ask(this.#child);
    const notes: string[] = [];
    try {
      await attack.run(this.ports, {
        note: (text) => notes.push(text),
        newcomer: () => newcomer(this.ports),
        connections: async () => Math.max(...(await ask(this.#child)).connections),
      });
    } finally {
      endAll();
    }
    // The latencies of the report cover the attack and this node that joins after it.
    await newcomer(this.ports);
    const now = await ask(this.#child);
    this.#assertUnharmed(earlier, now);
    return {
      commands: now.acknowledged - earlier.acknowledged,
      p50Ms: now.p50Ms,
      p99Ms: now.p99Ms,
      maxMs: now.maxMs,
      leaderChanges: Math.max(...now.terms) - Math.max(...earlier.terms),
      rssGrowthBytes: now.rssBytes - this.#baseline.rssBytes,
      notes,
    };
  }

  #assertUnharmed(earlier: Report, now: Report): void {
    deepEqual(now.failures, []);
    ok(now.acknowledged > earlier.acknowledged, "commands went on");
    ok(now.applied >= now.acknowledged, "none is lost");
    ok(now.applied <= now.begun, "none is applied twice");
    deepEqual(now.terms, this.#baseline.terms, "no election");
    deepEqual(now.leaders, this.#baseline.leaders, "the same leader");
    const growth = now.rssBytes - this.#baseline.rssBytes;
    ok(growth < RSS_GROWTH_BYTES_MAX, `grew by ${megabytes(growth)}`);
  }
}

/** Lets an honest node with the secret join and find all three members. */
async function newcomer(ports: Ports): Promise<void> {
  const bootstrap = `127.0.0.1:${ports.leader}`;
  const network = await Network.create(NETWORK, { secret: SECRET, listen: "127.0.0.1:0", bootstrap, logger: false });
  try {
    await network.discovery.when.found({ minimumOf: MEMBERS });
  } finally {
    await network.close();
  }
}

async function ask(child: ChildProcess): Promise<Report> {
  const answer = nextMessage<VictimMessage>(child);
  child.send("report");
  const message = await answer;
  ok(message.type === "report");
  return message.report;
}

export const megabytes = (bytes: number): string => `${(bytes / 1024 / 1024).toFixed(1)} MiB`;
