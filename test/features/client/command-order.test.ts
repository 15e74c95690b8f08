// Clients send overlapping commands to three gateways while requests, replies, links and leaders fail.
import { deepEqual, equal, ok } from "node:assert/strict";
import type { RemoteMachine } from "../../../src/client/index.ts";
import { MosaikError, type SeededRandom } from "../../../src/env/index.ts";
import { SimDisk } from "../../../src/storage/index.ts";
import { type Fetch, simulatedGateway } from "../../support/gateway.ts";
import { type Nodes, scenario } from "../../support/groups/nodes.ts";
import { isUnlucky, Journal, type Journals } from "../gateway/commands-kit.ts";
import { openTestedClient } from "./built.ts";
import { token } from "./setup.ts";

const NAMES = ["ada", "bob", "cyd"];
const FAULTS = ["request-lost", "request-late", "request-copied", "reply-lost", "resent"] as const;

/** What a caller was told: the command's place in the journal, or the outcome of its error. */
type Told = number | "rejected" | MosaikError["outcome"];

class Cluster {
  readonly journals = new Map<string, Journals>();
  isFaulty = true;
  readonly #nodes: Nodes;
  readonly #random: SeededRandom;
  readonly #disks = new Map<string, SimDisk>();
  readonly #gateways = new Map<string, Fetch>();

  constructor(nodes: Nodes) {
    this.#nodes = nodes;
    this.#random = nodes.world.random.fork("faults");
  }

  async start(name: string): Promise<void> {
    const disk = this.#disks.get(name) ?? new SimDisk(name, this.#random.fork(name));
    this.#disks.set(name, disk);
    const network = await this.#nodes.start(name, { disk });
    const journal = network.groups.join("journal", { machine: Journal, expect: 3 });
    const group = network.collections.join("shop", { expect: 3 });
    this.journals.set(name, journal);
    this.#gateways.set(name, simulatedGateway({ group, collections: [], machines: [journal], token }).fetch);
  }

  /** Crashes or isolates one node for a while, usually the leader. */
  async sufferFault(): Promise<void> {
    const [nodes, random] = [this.#nodes, this.#random];
    const leader = NAMES.find((name) => this.journals.get(name)?.isLeader);
    const name = (random.chance(2, 3) && leader) || random.pick(NAMES);
    const isCrash = random.chance(1, 2);
    if (isCrash) {
      nodes.kill(name);
      this.#gateways.delete(name);
      this.#disks.get(name)?.crash();
    } else nodes.cut([name], NAMES.toSpliced(NAMES.indexOf(name), 1));
    await nodes.sleep(random.between(200, 5_000));
    if (isCrash) await this.start(name);
    nodes.heal();
    await nodes.sleep(random.between(500, 3_000));
  }

  readonly fetch: Fetch = async (url, init) => {
    const random = this.#random;
    const fault = this.isFaulty && random.chance(1, 5) ? random.pick(FAULTS) : undefined;
    const deliver = async (name: string, delayMsMax = 5): Promise<Response> => {
      await this.#nodes.sleep(random.between(1, delayMsMax));
      const response = await this.#gateways.get(name)?.(url, { ...init, signal: null });
      if (response === undefined) throw new TypeError("the connection was reset");
      return response;
    };
    if (fault === "request-lost") throw new TypeError("the connection was reset");
    if (fault === "request-copied") deliver(random.pick(NAMES), random.pick([10, 4_000])).catch(() => {});
    const response = await deliver(`${url}`.slice("http://".length), fault === "request-late" ? 5_000 : 5);
    if (fault === "reply-lost") throw new TypeError("the connection was reset");
    return fault === "resent" ? deliver(random.pick(NAMES)) : response;
  };
}

/** Sends bursts of commands without waiting for earlier ones. Its ids count up from `firstId`. */
async function runClient(nodes: Nodes, cluster: Cluster, firstId: number, isKeyed: boolean) {
  const env = nodes.world.env(`client-${firstId}`);
  const urls = NAMES.map((name) => `http://${name}`);
  const client = openTestedClient(env, urls, { token, fetch: cluster.fetch });
  const journal: RemoteMachine<typeof Journal> = client.machine("journal");
  const random = nodes.world.random.fork(`calls-${firstId}`);
  const calls: Promise<readonly [id: number, told: Told]>[] = [];
  while (cluster.isFaulty) {
    for (let left = random.between(1, 12); left > 0; left--) {
      const id = firstId + calls.length;
      const options = { timeoutMs: random.pick([30, 2_000, 10_000]), ...(isKeyed && { idempotencyKey: `${id}` }) };
      const told = journal.execute({ push: id }, options).then(({ result }) => result, toldBy);
      calls.push(told.then((one) => [id, one]));
    }
    await nodes.sleep(random.pick([1, 3, 10, 400, 1_000]));
  }
  const told = await Promise.all(calls);
  await client.close();
  return told;
}

function toldBy(error: unknown): Told {
  if (MosaikError.is(error, "command-rejected")) return "rejected";
  if (MosaikError.is(error, "group-offline", "outcome-unknown", "result-unavailable")) return error.outcome;
  throw error;
}

function checkClient(ids: readonly number[], calls: readonly (readonly [number, Told])[]): void {
  const places = new Map(ids.map((id, at) => [id, at + 1]));
  let lastPlace = 0;
  for (const [id, told] of calls) {
    const place = places.get(id);
    if (told === "rejected") ok(isUnlucky(id));
    if (told === "not-applied") equal(place, undefined, `${id} was reported as not applied`);
    if (typeof told !== "number" && told !== "applied") continue;
    ok(place !== undefined && (told === "applied" || told === place), `${id} got ${told}, but is at ${place}`);
    ok(place > lastPlace, `${id} was applied before an earlier command of its client`);
    lastPlace = place;
  }
  const kinds = new Set<unknown>(calls.map(([, told]) => (typeof told === "number" ? "ok" : told)));
  deepEqual(
    ["ok", "rejected", "unknown"].filter((kind) => !kinds.has(kind)),
    [],
  );
}

for (const isKeyed of [false, true]) {
  const title = `overlapping commands ${isKeyed ? "with" : "without"} keys apply once and in order through faults`;
  const play = async (nodes: Nodes): Promise<void> => {
    const cluster = new Cluster(nodes);
    for (const name of NAMES) await cluster.start(name);
    await cluster.journals.get("ada")?.when.online();
    await nodes.sleep(2_000);
    const clients = [1, 2].map((number) => runClient(nodes, cluster, number * 100_000, isKeyed));
    for (let left = 6; left > 0; left--) await cluster.sufferFault();
    cluster.isFaulty = false;
    const calls = await Promise.all(clients);
    // The late copies arrive.
    await nodes.sleep(15_000);
    const { result: ids } = await (cluster.journals.get("ada") as Journals).query("ids");
    equal(new Set(ids).size, ids.length, "a command was applied twice");
    for (const ofClient of calls) checkClient(ids, ofClient);
  };
  scenario(title, play, [1, 2]);
}
