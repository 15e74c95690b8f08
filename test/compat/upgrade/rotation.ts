import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { Tally } from "./counters.ts";
import { Node } from "./node.ts";
import type { NodeSettings } from "./node-process.ts";
import { differences, type Outcome, type RollingOptions } from "./rolling.ts";
import { STEP_MS, within } from "./within.ts";

const OLD = "the old secret of the rotation";
const NEW = "the new secret of the rotation";
const NODES = 5;
/** How long an outsider running the previous build is watched, and how often it may dial. */
const STRANGER = { watchedMs: 10_000, dialsMax: 12 };

/**
 * Five voters send commands and stream values to each other, and one of them is of the former build. The others begin to require tickets. Then
 * all change the secret in three steps by `network.update`.
 */
export async function rotateUnderLoad(options: Omit<RollingOptions, "isDurable">): Promise<Outcome> {
  const rotation = new Rotation(options, await mkdtemp(join(tmpdir(), "mosaik-rotation-")));
  try {
    await rotation.begin();
    await rotation.requireTickets();
    await rotation.rotate();
    return await rotation.end();
  } finally {
    await rotation.clear();
  }
}

class Rotation {
  readonly #options: Omit<RollingOptions, "isDurable">;
  readonly #folder: string;
  /** The last one is of the former build. */
  readonly #members: Node[] = [];
  readonly #started = new Set<Node>();
  readonly #acknowledged = new Map<string, number>();
  readonly #parcels = new Map<string, number>();
  readonly #tally = new Tally();
  readonly #problems: string[] = [];

  constructor(options: Omit<RollingOptions, "isDurable">, folder: string) {
    this.#options = options;
    this.#folder = folder;
  }

  async begin(): Promise<void> {
    for (let place = 1; place < NODES; place++) this.#members.push(await this.#start(`new member ${place}`, {}));
    this.#members.push(await this.#start("old member", { build: this.#options.former }));
    await within("five voters are online", ...this.#members.map((node) => node.tell("settled")));
    await within(
      "each end of the stream has the others",
      ...this.#members.map((node) => node.tell("subscribed", NODES)),
    );
    for (const node of this.#members) await node.tell("start");
  }

  async requireTickets(): Promise<void> {
    for (const node of this.#members.slice(0, -1)) await node.tell("require");
    const stranger = await this.#start("old stranger", {
      build: this.#options.former,
      tickets: undefined,
      isVoter: false,
    });
    await sleep(STRANGER.watchedMs);
    const { peers, dials, framesReceived } = await stranger.tell("discovery");
    const seen = `a former node without a ticket dialled ${dials} times in 10 s, got ${framesReceived} frames, and knows ${peers} peers`;
    this.#options.tell(seen);
    if (peers > 0 || framesReceived > 0 || dials > STRANGER.dialsMax) this.#problems.push(seen);
    stranger.kill();
  }

  async rotate(): Promise<void> {
    const [updated, former] = [this.#members.slice(0, -1), this.#members.at(-1) as Node];
    await this.#update([OLD, NEW], updated);
    await this.#update([NEW, OLD], updated);
    await this.#expectWithoutFirst([former.peerId]);
    await this.#update([NEW, OLD], [former]);
    await this.#expectWithoutFirst([]);
    await this.#update([NEW]);
  }

  async end(): Promise<Outcome> {
    for (const node of this.#members) await this.#stop(node);
    for (const node of this.#members) {
      const [pages = {}] = await within("a strong read", node.tell("pages"));
      this.#problems.push(...differences(pages, this.#acknowledged).map((what) => `${node.client} reads: ${what}`));
      const [counters = {}] = await within("a strong read of collections", node.tell("counters"));
      this.#problems.push(...this.#tally.differences(counters).map((what) => `${node.client} reads: ${what}`));
    }
    this.#options.tell(this.#tally.summary);
    for (const node of this.#members) await this.#checkArrivals(node);
    const values = this.#members.reduce((sum, { client }) => sum + (this.#parcels.get(client) ?? 0), 0);
    return {
      commands: [...this.#acknowledged.values()].reduce((sum, count) => sum + count, 0),
      values,
      problems: this.#problems,
    };
  }

  async clear(): Promise<void> {
    for (const node of this.#started) node.kill();
    await rm(this.#folder, { recursive: true, force: true, maxRetries: 5 });
  }

  async #start(name: string, settings: Partial<NodeSettings>): Promise<Node> {
    const bootstrap = this.#members.slice(0, 1).map(({ address }) => address);
    const starting = Node.start({
      ...{ build: this.#options.next, isNext: false, isVoter: true, voters: NODES, hasStream: true },
      client: `${name} #${this.#started.size}`,
      network: { bootstrap, secret: [OLD], dataDir: join(this.#folder, name) },
      tickets: join(dirname(this.#options.next), "tickets.js"),
      ...settings,
    });
    const [node] = (await within(`${name} starts`, starting)) as [Node];
    this.#started.add(node);
    return node;
  }

  async #update(secret: readonly string[], nodes = this.#members): Promise<void> {
    for (const node of nodes) {
      await node.tell("secret", secret);
      await sleep(this.#options.serveMs / NODES);
    }
    this.#options.tell(
      `${nodes.length} of the members have switched to the secrets ${secret.map((one) => (one === OLD ? "old" : "new")).join(", ")}`,
    );
  }

  async #expectWithoutFirst(peers: readonly string[]): Promise<void> {
    for (const node of this.#members.slice(0, -1)) {
      const found = await node.tell("peersWithoutFirst");
      if (`${found}` !== `${peers}`)
        this.#problems.push(`${node.client} misses the new secret at [${found}], and not at [${peers}]`);
    }
  }

  async #stop(node: Node): Promise<void> {
    const [sent] = await within(`all that ${node.client} sent is acknowledged`, node.tell("stop"));
    this.#acknowledged.set(node.client, sent?.commands ?? 0);
    this.#tally.add(sent?.counters);
    this.#parcels.set(node.client, sent?.parcels ?? 0);
  }

  async #checkArrivals(node: Node): Promise<void> {
    const endMs = performance.now() + STEP_MS;
    for (const { client } of this.#members) {
      const count = this.#parcels.get(client);
      let seen = (await node.tell("arrivals"))[client];
      for (; seen?.last !== count && performance.now() < endMs; await sleep(20))
        seen = (await node.tell("arrivals"))[client];
      if (seen?.received === count && seen?.missed === 0 && seen.isOrdered) continue;
      this.#problems.push(`${node.client} got of ${count} values of ${client}: ${JSON.stringify(seen)}`);
    }
  }
}
