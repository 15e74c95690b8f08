import { MosaikError } from "../../../src/env/index.ts";
import { defineMachine, type Group } from "../../../src/groups/index.ts";
import type { PeerId } from "../../../src/identity/index.ts";
import { RunViolation } from "../../../src/sim/group-invariants.ts";
import { defineStream } from "../../../src/streams/index.ts";
import { checkExactlyOnce } from "../nodes/exactly-once.ts";
import { type Member, sleep } from "./member.ts";
import { GUEST, NEWCOMER, VOTERS } from "./plan.ts";
import { type AccessStage, violate } from "./stage.ts";

const VALUE_EVERY_MS = 700;
const COMMAND_EVERY_MS = { from: 1_000, to: 7_000 };
/** Slow heartbeats keep a run of minutes cheap. No vote moves, so the voters of the plan stay those of the group. */
export const GROUP = { maxVoters: 3, tuning: { heartbeatIntervalMs: 500, electionTimeoutMs: 2_000 } } as const;

export const Ticks = defineStream<{ readonly number: number; readonly sentUs: number }>("ticks");
export const Ledger = defineMachine("ledger", {
  state: () => ({ ids: [] as string[] }),
  commands: { add: ({ ids }, id: string) => ids.push(id) },
  queries: { ids: ({ ids }) => [...ids] },
});

/** The programs of the members: one stream and one group, and the judges of what they get. */
export class Load {
  readonly operations = { ok: 0, notApplied: 0, unknown: 0 };
  readonly values = { sent: 0, received: 0 };
  readonly #stage: AccessStage;
  readonly #groups = new Map<Member, Group<typeof Ledger>>();
  /** When the latest value that each member got was sent. */
  readonly #heardUs = new Map<Member, number>();
  /** When the latest command that was answered began, for each member. */
  readonly #servedUs = new Map<Member, number>();
  readonly #acknowledged = new Set<string>();
  readonly #unknown = new Set<string>();
  #commands = 0;
  #isOver = false;

  constructor(stage: AccessStage) {
    this.#stage = stage;
  }

  /** Starts the programs of a new process. */
  begin(member: Member): void {
    const { world } = this.#stage.simulation;
    const programs = [this.#consume(member)];
    if (member.name === VOTERS[0]) programs.push(this.#produce(member));
    if (member.name !== NEWCOMER) programs.push(this.#command(member, this.#join(member)));
    for (const program of programs) program.catch((error: unknown) => world.fail(error));
    void member.node.network.closed.then((cause) => {
      world.fail(new RunViolation("no-bug", `${member.name} ended`, cause));
    });
  }

  /** Says which members have got no value, or no answer of the group, that is newer than `sinceUs`. */
  unserved(members: readonly Member[], sinceUs: number): string[] {
    return members.flatMap((member) => [
      ...((this.#heardUs.get(member) ?? 0) > sinceUs ? [] : [`${member.name} gets no value`]),
      ...(member.name === NEWCOMER || (this.#servedUs.get(member) ?? 0) > sinceUs
        ? []
        : [`${member.name} gets no answer of its group, which is ${this.#groups.get(member)?.state}`]),
    ]);
  }

  /** Stops the commands, and checks that each member has applied each acknowledged one once. @throws RunViolation */
  async finish(): Promise<void> {
    this.#isOver = true;
    const acknowledged = new Set(this.#acknowledged);
    const members = new Map<string, Map<string, number>>();
    for (const [{ name }, group] of this.#groups) {
      const counts = new Map<string, number>();
      for (const id of (await group.query("ids", { consistency: "strong" })).result)
        counts.set(id, (counts.get(id) ?? 0) + 1);
      members.set(name, counts);
    }
    const read = [...members.values()].flatMap((counts) => [...counts.keys()]).find((id) => this.#isOfReader(id));
    if (read !== undefined) throw new RunViolation("access-roles", `the reader's command ${read} was applied`);
    const unknown = new Set([...this.#unknown, ...this.#acknowledged]);
    const { lost, duplicated, phantom } = checkExactlyOnce({ acknowledged, unknown, members });
    if (lost.length + duplicated.length + phantom.length === 0) return;
    throw new RunViolation("exactly-once", `lost: ${lost}; twice: ${duplicated}; never sent or refused: ${phantom}`);
  }

  #join(member: Member): Group<typeof Ledger> {
    const role = member.name === GUEST ? ({ leadership: "observer" } as const) : { expect: VOTERS.length };
    const group = member.node.network.groups.join(Ledger.name, { machine: Ledger, ...GROUP, ...role });
    this.#groups.set(member, group);
    return group;
  }

  async #produce(member: Member): Promise<void> {
    const { plan, simulation } = this.#stage;
    const { env } = member.node.machine;
    const options = plan.hasStreamRule ? { require: { ticket: member.validator("anybody") } } : {};
    const producer = member.node.network.streams.produce(Ticks, options);
    for (;;) {
      await sleep(env, VALUE_EVERY_MS);
      producer.trySend({ number: ++this.values.sent, sentUs: simulation.world.nowUs });
    }
  }

  async #consume(member: Member): Promise<void> {
    const { spared } = this.#stage;
    let last: number | undefined;
    for await (const { value, from } of member.node.network.streams.consume(Ticks).messages()) {
      const isSpared = ([from, member.peerId] as PeerId[]).every((peer) => spared.has(peer));
      if (isSpared && last !== undefined && value.number !== last + 1)
        violate(this.#stage, "access-cuts-nothing", `${member.name} got value ${value.number} after ${last}`);
      last = value.number;
      this.values.received++;
      this.#heardUs.set(member, value.sentUs);
    }
  }

  async #command(member: Member, group: Group<typeof Ledger>): Promise<void> {
    const { random, simulation } = this.#stage;
    const { env } = member.node.machine;
    await sleep(env, 500);
    while (!this.#isOver) {
      const sinceUs = simulation.world.nowUs;
      const isServed = await this.#execute(group, `${member.name}/${++this.#commands}`);
      if (isServed) this.#servedUs.set(member, sinceUs);
      if (isServed) await sleep(env, random.between(COMMAND_EVERY_MS.from, COMMAND_EVERY_MS.to));
      else await sleep(env, 500);
    }
  }

  /** Returns true if the group has answered. */
  async #execute(group: Group<typeof Ledger>, id: string): Promise<boolean> {
    // The outcome stays unknown if the process dies.
    this.#unknown.add(id);
    try {
      await group.execute({ add: id }, { timeoutMs: 3_000 });
      this.#acknowledged.add(id);
      this.operations.ok++;
      return true;
    } catch (error) {
      if (!MosaikError.is(error)) throw error;
      const isNotApplied = error.outcome === "not-applied";
      if (isNotApplied) this.#unknown.delete(id);
      this.operations[isNotApplied ? "notApplied" : "unknown"]++;
      return false;
    }
  }

  #isOfReader(_id: string): boolean {
    return false;
  }
}
