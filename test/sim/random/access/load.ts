import { MosaikError } from "../../../../src/env/index.ts";
import { defineMachine, type Group } from "../../../../src/groups/index.ts";
import type { PeerId } from "../../../../src/identity/index.ts";
import { defineStream } from "../../../../src/streams/index.ts";
import { RunViolation } from "../../invariants/index.ts";
import { checkExactlyOnce } from "../nodes/exactly-once.ts";
import { type Member, sleep } from "./member.ts";
import { GUEST, NEWCOMER, VOTERS } from "./plan.ts";
import { type AccessStage, expectWithin, violate } from "./stage.ts";

/** Covers the return of a vote, or an election with the slow heartbeats of `GROUP`. */
const MAJORITY_MS = 60_000;
const VALUE_EVERY_MS = 1_000;
/** All members send their commands together, since a group costs most in the second after a command. */
const COMMANDS_EVERY_MS = { from: 2_000, to: 20_000 };
/** Slow heartbeats keep a run of minutes cheap. The voters of the plan are all that the group takes. */
export const GROUP = { maxVoters: 3, tuning: { heartbeatIntervalMs: 1_000, electionTimeoutMs: 4_000 } } as const;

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
  /** The process of each member that waits for a command. */
  readonly #busy = new Map<Member, number>();
  #laxReader: Group<typeof Ledger> | undefined;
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
    if (member.name !== NEWCOMER && this.#stage.plan.hasGroup) this.#groups.set(member, this.#join(member));
    for (const program of programs) program.catch((error: unknown) => world.fail(error));
    void member.node.network.closed.then((cause) => {
      world.fail(new RunViolation("no-bug", `${member.name} ended`, cause));
    });
  }

  /** Sends commands until `finish`. */
  async run(): Promise<void> {
    const { simulation, random } = this.#stage;
    for (;;) {
      await simulation.sleep(random.between(COMMANDS_EVERY_MS.from, COMMANDS_EVERY_MS.to));
      if (this.#isOver) return;
      for (const member of this.#groups.keys()) this.#command(member);
    }
  }

  /** Says which members have got no value, or no answer of the group, that is newer than `sinceUs`. Those without an answer send a command. */
  serve(members: readonly Member[], sinceUs: number): string[] {
    const deaf = members.filter((member) => (this.#heardUs.get(member) ?? -1) < sinceUs);
    const waiting = [...this.#groups].filter(([member]) => (this.#servedUs.get(member) ?? -1) < sinceUs);
    for (const [member] of waiting) this.#command(member);
    return [
      ...deaf.map(({ name }) => `${name} gets no value`),
      ...waiting.map(([{ name }, { state }]) => `${name} gets no answer of its group, which is ${state}`),
    ];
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
      this.#checkReader(group, [...counts.keys()]);
    }
    const unknown = new Set([...this.#unknown, ...this.#acknowledged]);
    const { lost, duplicated, phantom } = checkExactlyOnce({ acknowledged, unknown, members });
    if (lost.length + duplicated.length + phantom.length === 0) return;
    throw new RunViolation("exactly-once", `lost: ${lost}; twice: ${duplicated}; never sent or refused: ${phantom}`);
  }

  /** Kills one of the three voters. The group must still answer all other members. @throws RunViolation */
  async serveWithBareMajority(): Promise<void> {
    const { simulation, random, spared } = this.#stage;
    const voters = [...this.#groups].filter(([{ name }]) => name !== GUEST);
    await expectWithin(this.#stage, "access-returns", MAJORITY_MS, () =>
      voters.flatMap(([{ name }, group]) => (group.votersConnected < VOTERS.length ? `${name} misses a voter` : [])),
    );
    const [victim] = random.pick(voters);
    spared.delete(victim.peerId);
    this.#groups.delete(victim);
    victim.node.crash({ silent: random.chance(1, 2) });
    const sinceUs = simulation.world.nowUs;
    await expectWithin(this.#stage, "majority-serves", MAJORITY_MS, () => this.serve([], sinceUs));
  }

  /** With roles the guest asks for a vote, and would get that of a voter that is away for ten seconds. */
  #join(member: Member): Group<typeof Ledger> {
    const { groups } = member.node.network;
    const common = { machine: Ledger, ...GROUP, expect: VOTERS.length };
    if (this.#stage.plan.hasRoles) {
      const writers = { ticket: member.validator("writer") };
      // A reader without the rule sends its commands on, so the others have to refuse them.
      const isLax = member.name === GUEST && this.#stage.random.chance(1, 2);
      const tuning = { ...GROUP.tuning, removeDeadAfterMs: 10_000 };
      const require = isLax ? {} : { write: writers, vote: writers };
      const group = groups.join(Ledger.name, { ...common, tuning, require });
      if (isLax) this.#laxReader = group;
      return group;
    }
    if (member.name !== GUEST) return groups.join(Ledger.name, common);
    return groups.join(Ledger.name, { machine: Ledger, ...GROUP, leadership: "observer" });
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

  /** Sends a command in an event of the member, unless its last one is under way. */
  #command(member: Member): void {
    const { world } = this.#stage.simulation;
    const { env, life } = member.node.machine;
    if (!member.isUp || this.#busy.get(member) === life) return;
    this.#busy.set(member, life);
    const send = async (): Promise<void> => {
      const sinceUs = world.nowUs;
      const group = this.#groups.get(member) as Group<typeof Ledger>;
      if (await this.#execute(member, group)) this.#servedUs.set(member, sinceUs);
      this.#checkReader(group, []);
      this.#busy.delete(member);
    };
    env.after(0, () => void send().catch((error: unknown) => world.fail(error)));
  }

  /** Returns true if the group has answered as it should. */
  async #execute({ name }: Member, group: Group<typeof Ledger>): Promise<boolean> {
    const id = `${name}/${++this.#commands}`;
    // The outcome stays unknown if the process dies.
    this.#unknown.add(id);
    try {
      await group.execute({ add: id }, { timeoutMs: 3_000 });
      this.#acknowledged.add(id);
      this.#checkReader(group, [id]);
      this.operations.ok++;
      return true;
    } catch (error) {
      if (!MosaikError.is(error)) throw error;
      const isNotApplied = error.outcome === "not-applied";
      if (isNotApplied) this.#unknown.delete(id);
      this.operations[isNotApplied ? "notApplied" : "unknown"]++;
      if (error.code !== "not-allowed") return false;
      if (this.#stage.plan.hasRoles && name === GUEST) {
        this.#stage.count("not-allowed");
        return true;
      }
      if (this.#stage.spared.size > VOTERS.length) violate(this.#stage, "access-cuts-nothing", `${id} was not allowed`);
      return false;
    }
  }

  /** @param applied - ids of commands that the group has applied */
  #checkReader(group: Group<typeof Ledger>, applied: readonly string[]): void {
    const { plan, simulation } = this.#stage;
    if (!plan.hasRoles) return;
    const written = applied.find((id) => id.startsWith(`${GUEST}/`));
    if (written !== undefined) violate(this.#stage, "access-roles", `the reader's command ${written} was applied`);
    const { peerId } = simulation.node(GUEST);
    // A reader without the rule may propose a group with itself as a voter. The others ignore it, so it never has a leader.
    if (group === this.#laxReader && group.leader === undefined) return;
    if (group.members.some(({ id, role }) => id === peerId && role === "voter"))
      violate(this.#stage, "access-roles", "the reader has a vote");
  }
}
