import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { Tally } from "./counters.ts";
import { type Book, problemsIn } from "./database.ts";
import type { Page } from "./ledger.ts";
import { Node } from "./node.ts";
import type { Arrivals } from "./node-process.ts";
import { STEP_MS, within } from "./within.ts";

export interface RollingOptions {
  /** The main files of the two builds. */
  readonly former: string;
  readonly next: string;
  /** Each member has a data directory. Otherwise it is in memory, and its successor is another peer. */
  readonly isDurable: boolean;
  /** Each build serves alone for so long. */
  readonly serveMs: number;
  readonly tell: (what: string) => void;
}

export interface Outcome {
  readonly commands: number;
  readonly values: number;
  /** The problems that a user of the group or of the stream would notice. */
  readonly problems: readonly string[];
}

const MEMBERS = 3;

/**
 * Replaces the three members of a group one at a time by another build, whose machine can do more, and then by the former build again. All the while
 * each member, and an observer of each build, sends commands. The observers also share a stream.
 */
export async function rollThereAndBack(options: RollingOptions): Promise<Outcome> {
  const rolling = new Rolling(options, await mkdtemp(join(tmpdir(), "mosaik-upgrade-")));
  try {
    await rolling.begin();
    await rolling.replaceAll(true);
    await rolling.replaceAll(false);
    return await rolling.end();
  } finally {
    await rolling.clear();
  }
}

class Rolling {
  readonly #options: RollingOptions;
  readonly #folder: string;
  readonly #members: Node[] = [];
  readonly #observers: Node[] = [];
  readonly #all = new Set<Node>();
  /** The number of acknowledged commands by client. */
  readonly #acknowledged = new Map<string, number>();
  /** The number of acknowledged rows by client. */
  readonly #rows = new Map<string, number>();
  readonly #parcels = new Map<string, number>();
  readonly #tally = new Tally();

  constructor(options: RollingOptions, folder: string) {
    this.#options = options;
    this.#folder = folder;
  }

  async begin(): Promise<void> {
    for (let place = 0; place < MEMBERS; place++) this.#members.push(await this.#start(place, false));
    await within("three members are online", ...this.#members.map((node) => node.tell("settled")));
    for (const isNext of [false, true]) this.#observers.push(await this.#start(undefined, isNext));
    const subscribed = this.#observers.map((node) => node.tell("subscribed", this.#observers.length));
    await within("each end of the stream has the others", ...subscribed);
    for (const node of this.#all) await node.tell("start");
    await sleep(this.#options.serveMs);
  }

  /** Replaces all members as an operator does: the next one only when the group is whole. */
  async replaceAll(isNext: boolean): Promise<void> {
    for (let place = 0; place < MEMBERS; place++) {
      const former = this.#members[place] as Node;
      await this.#stop(former);
      await within(`${former.client} closes`, former.tell("close"));
      this.#all.delete(former);
      const node = await this.#start(place, isNext);
      this.#members[place] = node;
      await within(`${node.client} is one of three voters`, node.tell("settled"));
      await node.tell("start");
      await within(`${node.client} leads`, node.tell("lead"));
      this.#options.tell(`${node.client} took the place of ${former.client}, and leads`);
    }
    await sleep(this.#options.serveMs);
    const agreed = await this.#members[0]?.tell("agreed");
    this.#options.tell(`${isNext ? "all members are new" : "all are as before"}; agreed: ${JSON.stringify(agreed)}`);
  }

  async end(): Promise<Outcome> {
    for (const node of this.#all) await this.#stop(node);
    const problems: string[] = [];
    for (const node of this.#all) {
      // Members of both builds read their own replicas.
      const pages = (await within("a strong read", node.tell("pages")))[0] as Record<string, Page>;
      problems.push(...differences(pages, this.#acknowledged).map((what) => `${node.client} reads: ${what}`));
      const [counters = {}] = await within("a strong read of collections", node.tell("counters"));
      problems.push(...this.#tally.differences(counters).map((what) => `${node.client} reads: ${what}`));
    }
    this.#options.tell(this.#tally.summary);
    for (const node of this.#observers) problems.push(...(await this.#arrivalsAt(node)));
    const sum = (counts: Map<string, number>): number => [...counts.values()].reduce((all, count) => all + count, 0);
    for (const node of this.#members) {
      const [book] = await within("a strong read of the database", node.tell("book"));
      problems.push(...problemsIn(book as Book, this.#rows).map((what) => `${node.client} reads: ${what}`));
    }
    this.#options.tell(`${sum(this.#rows)} writes and transactions of the database were acknowledged`);
    return { commands: sum(this.#acknowledged), values: sum(this.#parcels), problems };
  }

  async clear(): Promise<void> {
    for (const node of this.#all) node.kill();
    await rm(this.#folder, { recursive: true, force: true, maxRetries: 5 });
  }

  /** @param place - the place of a member. Undefined for an observer */
  async #start(place: number | undefined, isNext: boolean): Promise<Node> {
    const { former, next, isDurable } = this.#options;
    const isVoter = place !== undefined;
    const client = `${isNext ? "new" : "old"} ${isVoter ? `member ${place}` : "observer"} #${this.#acknowledged.size + this.#all.size}`;
    const bootstrap = [...this.#all].map(({ address }) => address);
    const network = isDurable && isVoter ? { bootstrap, dataDir: join(this.#folder, `${place}`) } : { bootstrap };
    const starting = Node.start({
      build: isNext ? next : former,
      isNext,
      client,
      network,
      isVoter,
      hasQueues: true,
      hasDatabase: isVoter,
    });
    const [node] = (await within(`${client} starts`, starting)) as [Node];
    this.#all.add(node);
    return node;
  }

  /** Stops the traffic of a node. No command and no value may fail, so any error of theirs is thrown here. */
  async #stop(node: Node): Promise<void> {
    const [sent] = await within(`all that ${node.client} sent is acknowledged`, node.tell("stop"));
    this.#acknowledged.set(node.client, sent?.commands ?? 0);
    if (sent?.rows !== undefined) this.#rows.set(node.client, sent.rows);
    this.#tally.add(sent?.counters);
    if (this.#observers.includes(node)) this.#parcels.set(node.client, sent?.parcels ?? 0);
  }

  async #arrivalsAt(node: Node): Promise<string[]> {
    const isThere = (arrivals: Record<string, Arrivals>): boolean =>
      [...this.#parcels].every(([client, count]) => arrivals[client]?.last === count);
    let arrivals = await node.tell("arrivals");
    const end = performance.now() + STEP_MS;
    while (!isThere(arrivals) && performance.now() < end) {
      await sleep(20);
      arrivals = await node.tell("arrivals");
    }
    return [...this.#parcels].flatMap(([client, count]) => {
      const seen = arrivals[client];
      const isWhole = seen?.received === count && seen.missed === 0 && seen.isOrdered;
      return isWhole ? [] : [`${node.client} got of ${count} values of ${client}: ${JSON.stringify(seen)}`];
    });
  }
}

/** Lists the clients whose acknowledged commands are not there exactly once. */
export function differences(
  pages: Readonly<Record<string, Page>>,
  acknowledged: ReadonlyMap<string, number>,
): string[] {
  return [...acknowledged].flatMap(([client, count]) => {
    const { upTo, ahead, twice } = pages[client] ?? { upTo: 0, ahead: [], twice: 0 };
    if (upTo === count && ahead.length === 0 && twice === 0) return [];
    return [`of ${count} commands of ${client} all up to ${upTo}, ${ahead.length} beyond, ${twice} again`];
  });
}
