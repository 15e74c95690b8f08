import { setTimeout as sleep } from "node:timers/promises";
import type { SeededRandom } from "../../../../src/env/index.ts";
import type { Cluster } from "../cluster.ts";
import type { NodeProcess } from "../node-process.ts";
import type { DatabaseFindings } from "./checker.ts";
import type { DatabaseAnswers, Rows } from "./protocol.ts";

const CLIENTS = 8;
const PERIOD_MS = { from: 20, to: 250 } as const;
/** Without faults every member must answer within this time, even if it first has to copy the file. */
const PEACE_MS = 30_000;
const RETRY_MS = 200;

/** Inserts rows through random members, and keeps what they answered. */
export class DatabaseClients {
  readonly #cluster: Cluster;
  readonly #random: SeededRandom;
  readonly #inserts: DatabaseAnswers["insert-row"][] = [];
  readonly #reads: DatabaseFindings["reads"][number][] = [];
  readonly #running: readonly Promise<void>[];
  #acknowledged = 0;
  #isStopped = false;

  constructor(cluster: Cluster, random: SeededRandom) {
    this.#cluster = cluster;
    this.#random = random;
    this.#running = Array.from({ length: CLIENTS }, () => this.#run());
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#running);
  }

  /** Reads all rows from each member, and from a restored backup. */
  async finish(): Promise<DatabaseFindings> {
    const members = await Promise.all(this.#cluster.members.map((member) => rowsOf(member, "all-rows")));
    const restored = await rowsOf(this.#random.pick(this.#cluster.members), "restored-rows");
    return { inserts: this.#inserts, reads: this.#reads, members, restored };
  }

  async #run(): Promise<void> {
    while (!this.#isStopped) {
      const member = this.#random.pick(this.#cluster.members);
      if (member.isListening) await (this.#random.chance(1, 5) ? this.#read(member) : this.#insert(member));
      await sleep(this.#random.between(PERIOD_MS.from, PERIOD_MS.to));
    }
  }

  async #insert(member: NodeProcess): Promise<void> {
    const row = this.#inserts.push("unknown") - 1;
    const asking = member.ask({ ask: "insert-row", row, isTransaction: this.#random.chance(1, 3) });
    // A member that is killed gives no answer.
    this.#inserts[row] = await asking.catch(() => "unknown" as const);
    if (this.#inserts[row] === "ok") this.#acknowledged++;
  }

  async #read(member: NodeProcess): Promise<void> {
    const acknowledgedBefore = this.#acknowledged;
    const count = await member.ask({ ask: "count-rows" }).catch(() => undefined);
    if (count !== undefined) this.#reads.push({ count, acknowledgedBefore });
  }
}

async function rowsOf(member: NodeProcess, ask: "all-rows" | "restored-rows"): Promise<Rows | undefined> {
  for (const endMs = performance.now() + PEACE_MS; performance.now() < endMs; await sleep(RETRY_MS)) {
    const rows = await member.ask({ ask }).catch(() => undefined);
    if (rows !== undefined) return rows;
  }
  return undefined;
}
