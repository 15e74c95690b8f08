import { assert, MosaikError, SimulationError } from "../../../../src/env/index.ts";
import { UniqueId } from "../../../../src/identity/index.ts";
import type { SimulatedNode, Simulation } from "../../../../src/sim/simulation.ts";
import type { IncarnationId } from "../../../../src/storage/index.ts";
import { RunViolation } from "../../invariants/index.ts";
import type { Builds } from "./builds.ts";
import type { GroupMembers } from "./cast.ts";
import type { Records } from "./records.ts";
import { WORKLOAD_GROUP } from "./workload.ts";

const CATCH_UP_MS = 60_000;
/** The last command of a client may still be on its way. */
const SILENCE_MS = 3_000;
const TRIES_MAX = 5;

/**
 * The end of a run, once all faults are over and no client calls any more. It checks the state of each incarnation. If there are rivals, it then acts
 * as the operator who discards all but one.
 */
export class FinalChecks {
  readonly #simulation: Simulation;
  readonly #cast: GroupMembers;
  readonly #records: Records;
  readonly #builds: Builds;

  constructor(simulation: Simulation, cast: GroupMembers, records: Records, builds: Builds) {
    this.#simulation = simulation;
    this.#cast = cast;
    this.#records = records;
    this.#builds = builds;
  }

  async play(): Promise<void> {
    const { incarnations } = this.#cast;
    await Promise.all(incarnations.map((incarnation) => this.#settle(incarnation)));
    if (incarnations.length < 2) return;
    await this.#checkReports();
    const kept = this.#simulation.random.pick(incarnations);
    for (const incarnation of incarnations) if (incarnation !== kept) await this.#discard(incarnation);
    await this.#settle(kept);
  }

  /** All members reach the same position and the same state, which has each acknowledged command once. */
  async #settle(incarnation: IncarnationId): Promise<void> {
    const nodes = this.#cast.membersOf(incarnation);
    const groups = nodes.map((node) => this.#cast.groupOf(node));
    const [first] = groups;
    if (first === undefined) return;
    // A voter that is permanently gone may come back with the previous release, as far as the group knows. The group then does not agree on the second
    // version.
    if (this.#builds.release.version === 2 && this.#cast.hasNoLostVoter)
      await this.#useSecondVersion(incarnation, nodes);
    // This is the last command, so no command that is still on its way can come later and be missed.
    const id = `the end, at ${this.#simulation.world.nowUs}`;
    const { position } = await onceThereIsRoom(() => first.execute({ count: { id } }));
    this.#records.of(incarnation).ledger.acknowledged.add(id);
    await this.#expect("all members catch up", () => groups.every((group) => group.position >= position));
    await this.#simulation.sleep(SILENCE_MS);
    const states = await Promise.all(groups.map((group) => group.query("all", { consistency: "weak" })));
    const texts = states.map(({ position: at, result }) => `${at} ${canonical(result)}`);
    if (texts.some((text) => text !== texts[0])) throw new RunViolation("equal-states", texts.join("\n"));
    checkSessions(nodes);
    checkAgreed(nodes);
    const counts = states.map(({ result }, i) => {
      return [nodes[i]?.name ?? "", new Map(Object.entries(result.counts))] as const;
    });
    this.#records.checkCounts(incarnation, new Map(counts));
  }

  /** The last deploy brought the second version to all members. They agree on the version some time later, and on its command at once. */
  async #useSecondVersion(incarnation: IncarnationId, nodes: readonly SimulatedNode[]): Promise<void> {
    const [node] = nodes as [SimulatedNode];
    const id = `late, at ${this.#simulation.world.nowUs}`;
    await onceThereIsRoom(() => this.#cast.groupOf(node).execute({ countLate: id }));
    this.#records.of(incarnation).ledger.acknowledged.add(id);
    await this.#expect("all are at the second version", () => nodes.every((one) => inspect(one).agreed?.version === 2));
  }

  /** Each member that sees another incarnation must report it. */
  async #checkReports(): Promise<void> {
    const { nodes, faults } = this.#simulation;
    const missing = new Set(nodes.filter((node) => this.#cast.isIn(node)));
    for (const node of missing) {
      void this.#cast
        .groupOf(node)
        .when.rival()
        .then(
          () => missing.delete(node),
          () => {},
        );
    }
    await this.#expect("rivals are reported", () => missing.size === 0).catch(() => {
      const names = [...missing].map(({ name }) => name);
      throw new RunViolation("rivals-reported", `${names} do not say that their group exists twice`);
    });
    faults.count("rival", nodes.length);
  }

  /** Discards an incarnation, as an operator does with a rival. Its members start over in another one, one by one or all together. */
  async #discard(incarnation: IncarnationId): Promise<void> {
    const { trace, random } = this.#simulation;
    const nodes = this.#cast.membersOf(incarnation);
    trace.add("sim", `discards ${UniqueId.short(incarnation)} of ${nodes.map(({ name }) => name).join(", ")}`);
    // New nodes join the lowest reachable incarnation. If that one is discarded, none of its members may be left to be seen.
    const isLowest = this.#cast.incarnations[0] === incarnation;
    if (isLowest || random.chance(1, 2)) {
      for (const node of nodes) node.crash();
      for (const node of nodes) await this.#startOver(node, incarnation);
    } else {
      for (const node of nodes) {
        await this.#startOver(node, incarnation);
        await this.#simulation.sleep(random.between(0, 2_000));
      }
    }
    await this.#expect("who started over is online", () => nodes.every((node) => this.#cast.isOnline(node)));
    this.#simulation.faults.count("discard", nodes.length);
  }

  async #startOver(node: SimulatedNode, discard: IncarnationId): Promise<void> {
    await node.restart({ discard: new Map([[WORKLOAD_GROUP, discard]]) });
  }

  async #expect(what: string, condition: () => boolean): Promise<void> {
    const untilUs = this.#simulation.world.nowUs + CATCH_UP_MS * 1000;
    while (!condition()) {
      if (this.#simulation.world.nowUs >= untilUs)
        throw new SimulationError("stalled", `${what}: not within ${CATCH_UP_MS} ms; ${this.#cast.describe()}`);
      await this.#simulation.sleep(20);
    }
  }
}

interface Support {
  readonly version: number;
  readonly commands: readonly string[];
}

/** A part of what `network.inspect()` returns. */
interface Inspected {
  readonly name: string;
  readonly applied?: number;
  readonly sessions?: number;
  readonly support?: Support;
  readonly agreed?: Support;
}

function inspect({ network }: SimulatedNode): Partial<Inspected> {
  const groups = network.inspect().groups as readonly Inspected[];
  return groups.find(({ name }) => name === WORKLOAD_GROUP) ?? {};
}

/**
 * Members that have applied the same last entry must have the same number of sessions. No user sees that number, but the next leader relies on it.
 */
function checkSessions(nodes: readonly SimulatedNode[]): void {
  const known = new Map<number, number>();
  for (const node of nodes) {
    const { name } = node;
    const { applied, sessions } = inspect(node);
    assert(
      typeof applied === "number" && typeof sessions === "number",
      `${name} tells what it applied, and its sessions`,
    );
    const first = known.get(applied) ?? sessions;
    known.set(applied, first);
    if (first === sessions) continue;
    throw new RunViolation("equal-states", `after entry ${applied} ${name} has ${sessions} sessions, another ${first}`);
  }
}

/**
 * Called when all deploys are over. No client sent a command that came only with a release that was taken back, so the group must not have agreed on
 * it. Otherwise members without that command could not become voters any more.
 */
function checkAgreed(nodes: readonly SimulatedNode[]): void {
  for (const node of nodes) {
    const { support, agreed } = inspect(node);
    assert(support !== undefined && agreed !== undefined, `${node.name} tells what it supports, and what is agreed on`);
    const lacking = agreed.commands.filter((name) => !support.commands.includes(name));
    if (lacking.length > 0)
      throw new RunViolation("deploys", `the group agreed on ${lacking}, which ${node.name} lacks and nobody sent`);
  }
}

/** JSON with sorted keys. */
function canonical(value: unknown): string {
  return JSON.stringify(value, (_key, inner: unknown) =>
    typeof inner === "object" && inner !== null && !Array.isArray(inner)
      ? Object.fromEntries(Object.entries(inner).sort(([a], [b]) => (a < b ? -1 : 1)))
      : inner,
  );
}

/**
 * Repeats a call that was refused since the disk was full. A member tries a refused write again only once a second, so it may refuse calls although
 * there is room again.
 */
async function onceThereIsRoom<T>(call: () => Promise<T>): Promise<T> {
  for (let tries = 1; ; tries++) {
    try {
      return await call();
    } catch (error) {
      if (tries === TRIES_MAX || !MosaikError.is(error, "storage-full")) throw error;
    }
  }
}
