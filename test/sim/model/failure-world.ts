import { type Env, Scope, silentLogger, type VirtualWorld } from "../../../src/env/index.ts";
import { loadSnapshot } from "../../../src/groups/catch-up/load-store.ts";
import type { MemberContext } from "../../../src/groups/context/member-context.ts";
import type { RaftDriver } from "../../../src/groups/driver/raft-driver.ts";
import {
  ENTRY_COMMANDS,
  ENTRY_GENESIS,
  ENTRY_OPEN,
  ENTRY_SESSION,
  encodeGenesis,
  encodeOpen,
  encodeRun,
  encodeSession,
} from "../../../src/groups/log/entry-codec.ts";
import { memberId } from "../../../src/groups/log/member-id.ts";
import { defineMachine } from "../../../src/groups/machine/define.ts";
import { runtimeOf } from "../../../src/groups/machine/runtime.ts";
import type { MemberFrame } from "../../../src/groups/peers/frames.ts";
import { decodeFrame, encodeFrame } from "../../../src/groups/peers/frames.ts";
import type { MemberConnection } from "../../../src/groups/peers/member-connection.ts";
import { ReplicaRunner } from "../../../src/groups/raft-node/replica-runner.ts";
import type { AppliedBatch } from "../../../src/groups/replica/replica.ts";
import { hash, type UniqueId } from "../../../src/identity/index.ts";
import { DurationHistogram } from "../../../src/metrics/index.ts";
import { ENTRY_NOOP, type Entry, type Index, type MemberId, type Term } from "../../../src/raft/index.ts";
import type { MemoryStorage, SnapshotWriter } from "../../../src/storage/index.ts";
import { batchOf, encodeCommand } from "../../support/groups/fixtures.ts";
import { incarnation, memoryStore, peer, statusOf, store } from "../../support/groups/kit.ts";

export const NAMES = ["ada", "bob", "cyd"] as const;
export type Name = (typeof NAMES)[number];
const HOME = incarnation("home");
const VOTERS = NAMES.map((name) => memberId(peer(name), store(name)));
const SESSION = 4;

/** The log of each member at the start. The command is the next entry. */
const BEGINNING: readonly Entry[] = [
  { kind: ENTRY_GENESIS, data: encodeGenesis({ incarnation: HOME, timeMs: 1_000, voters: VOTERS }) },
  { kind: ENTRY_OPEN, data: encodeOpen() },
  { kind: ENTRY_OPEN, data: encodeOpen() },
  { kind: ENTRY_SESSION, data: encodeSession("0a".repeat(16), peer("ada")) },
].map((entry, at) => ({ ...entry, index: at + 1, term: 1 }));
const COMMAND: Index = BEGINNING.length + 1;

/** The results of the command that any caller got. */
export interface Told {
  applied: boolean;
  failed: boolean;
}

interface Member {
  readonly name: Name;
  readonly storage: MemoryStorage;
  readonly env: Env;
  throws: boolean;
  term: Term;
  isLeader: boolean;
  /** The voters according to this member's log. */
  voters: readonly MemberId[];
  log: Entry[];
  commit: Index;
  /** Of a leader: the last entry that it has vouched for. */
  vouched: Index;
  /** It commits entries in a step in which it also acknowledges some, so it applies them a moment later. */
  owesReply: boolean;
  /** Of a leader: the last entry that each member has. */
  match: Map<Name, Index>;
  scope: Scope;
  runner: ReplicaRunner;
  connections: Map<Name, MemberConnection>;
  /** Frames on their way to this member, by sender. */
  inbox: Map<Name, { readonly kind: number; readonly payload: Uint8Array }[]>;
}

/**
 * Three members that run the product's own code for commands that throw, on a Raft that obeys the test. The test decides who leads, what is sent and
 * when an entry is committed. So it can replay traces of the model, and others.
 */
export class FailureWorld {
  readonly told: Told = { applied: false, failed: false };
  readonly trace: string[] = [];
  readonly world: VirtualWorld;
  readonly #members = new Map<Name, Member>();

  constructor(world: VirtualWorld) {
    this.world = world;
  }

  async start(throwsOn: readonly Name[]): Promise<void> {
    this.trace.push(`throws on ${throwsOn.join(", ")}`);
    for (const name of NAMES) {
      const env = this.world.env(name);
      const member = {
        name,
        env,
        storage: memoryStore(env, name),
        throws: throwsOn.includes(name),
        term: 1,
        isLeader: name === "ada",
        vouched: 0,
        owesReply: false,
        voters: VOTERS,
        log: [...BEGINNING],
        match: new Map(NAMES.map((other) => [other, BEGINNING.length])),
      };
      this.#members.set(name, member as unknown as Member);
    }
    for (const name of NAMES) await this.#begin(this.member(name));
    const ada = this.member("ada");
    const command = encodeCommand(runtimeOf(machineOf(() => false)), { trip: "X" });
    this.#append(
      ada,
      ENTRY_COMMANDS,
      encodeRun({ session: SESSION, number: 1, timeMs: 2_000, batches: [batchOf([command])] }),
    );
  }

  member(name: Name): Member {
    return this.#members.get(name) as Member;
  }

  /** Plays an action of the model, by its name there. Does nothing if the product takes the action by itself, or if it is impossible now. */
  async play(action: string): Promise<void> {
    const [, who, verb, rest = ""] = action.match(/^(\w+) (\w+)(.*)$/) ?? [];
    const name = who as Name;
    if (verb === "sends") this.send(name, rest.split(" ").at(-1) as Name, COMMAND - 1 + Number(rest.split(" ")[1]));
    if (verb === "commits") this.commit(name, COMMAND - 1 + Number(rest));
    if (verb === "vouches") this.member(name).vouched = COMMAND;
    if (verb === "counts") this.#commitVouched(this.member(name));
    if (verb === "leads") this.lead(name, rest.match(/by (\w+)'s vote/)?.[1] as Name);
    if (verb === "restarts") await this.restart(name, rest);
    if (verb === "names") this.draft(name);
    if (verb === "asks") this.deliver(name);
    this.trace.push(action);
    await this.#turn();
  }

  send(from: Name, to: Name, upTo: Index): void {
    const leader = this.member(from);
    const follower = this.member(to);
    if (!leader.isLeader || from === to || follower.term > leader.term) return;
    leader.runner.onSending();
    this.#flush(from, to);
    this.#follow(follower, leader.term);
    const part = leader.log.slice(0, upTo);
    const isPrefix = part.every(({ term }, at) => follower.log[at]?.term === term);
    if (!isPrefix) follower.log = [...part];
    this.#learn(follower, Math.min(leader.commit, part.length));
    leader.match.set(to, Math.max(leader.match.get(to) ?? 0, part.length));
  }

  /** Commits the entries that a majority has, at most up to this one. */
  commit(name: Name, upTo = Number.MAX_SAFE_INTEGER): void {
    const leader = this.member(name);
    const reached = Math.min([...leader.match.values()].sort((a, b) => a - b)[1] as number, upTo);
    if (leader.isLeader && leader.log[reached - 1]?.term === leader.term) this.#learn(leader, reached);
  }

  lead(name: Name, by: Name): void {
    const member = this.member(name);
    const voter = this.member(by);
    const last = member.log.at(-1)?.term ?? 0;
    const other = voter.log.at(-1)?.term ?? 0;
    const isUpToDate = last > other || (last === other && member.log.length >= voter.log.length);
    if (member.isLeader || name === by || !isUpToDate) return;
    const term = Math.max(member.term, voter.term) + 1;
    this.#follow(voter, term);
    this.#follow(member, term);
    member.isLeader = true;
    member.match = new Map(NAMES.map((one) => [one, 0]));
    this.#append(member, ENTRY_NOOP, new Uint8Array(0));
  }

  /** Restarts a member after `kill -9`. Its memory, unsaved snapshots and frames under way are lost. */
  async restart(name: Name, code: string): Promise<void> {
    const member = this.member(name);
    this.#stop(member);
    if (code !== "") member.throws = code === ", worse";
    member.isLeader = false;
    await this.#begin(member);
  }

  /** Appends the entries that the leader wants to append. */
  draft(name: Name): void {
    const member = this.member(name);
    if (member.isLeader) for (const { kind, data } of member.runner.takeDrafts()) this.#append(member, kind, data);
  }

  /** Delivers all frames on their way to or from this member. */
  deliver(name: Name): void {
    for (const other of NAMES) this.#flush(name, other);
    for (const other of NAMES) this.#flush(other, name);
  }

  tick(name: Name): void {
    this.member(name).runner.tick(1, 1);
  }

  /** From now on all members are up, all frames arrive, and one member leads. */
  async calm(): Promise<void> {
    const [best] = [...this.#members.values()].sort((a, b) => {
      return (b.log.at(-1)?.term ?? 0) - (a.log.at(-1)?.term ?? 0) || b.log.length - a.log.length;
    });
    const { name } = best as Member;
    const other = NAMES.find((one) => one !== name) as Name;
    if (this.member(name).isLeader) this.member(name).isLeader = false;
    this.lead(name, other);
    this.trace.push(`calm under ${name}`);
    for (let round = 0; round < 4_000 && !this.isSettled; round++) {
      for (const one of NAMES) this.tick(one);
      for (const one of NAMES) this.deliver(one);
      this.draft(name);
      for (const one of NAMES) this.send(name, one, Number.MAX_SAFE_INTEGER);
      this.commit(name);
      await this.#turn(25);
    }
  }

  /** All members have applied the whole log, have no open question, and have the same state. */
  get isSettled(): boolean {
    const members = [...this.#members.values()];
    const [first] = members as [Member];
    return members.every(({ runner, log }) => {
      return (
        mayAnswer(runner) &&
        runner.replica.index === first.log.length &&
        log.length === first.log.length &&
        stateOf(runner) === stateOf(first.runner)
      );
    });
  }

  stop(): void {
    for (const member of this.#members.values()) this.#stop(member);
  }

  describe(): string {
    const lines = [...this.#members.values()].map(({ name, runner, term, isLeader, log, commit }) => {
      const terms = log
        .slice(COMMAND - 1)
        .map(({ kind, term: of, data }) => `${kind === ENTRY_COMMANDS ? "X" : data.length > 0 ? "F" : "N"}${of}`);
      return `${name}: term ${term}${isLeader ? " leads" : ""} ${terms.join("")} commit ${commit - COMMAND + 1} applied ${runner.replica.index - COMMAND + 1} state [${stateOf(runner)}] sound ${runner.isSound} answers ${mayAnswer(runner)}`;
    });
    return [this.trace.join("; "), ...lines].join("\n");
  }

  async #begin(member: Member): Promise<void> {
    const { name, env, storage } = member;
    const scope = new Scope(env, (cause) => this.world.fail(cause));
    const runtime = runtimeOf(machineOf(() => member.throws));
    const snapshot = await loadSnapshot(storage, { env, runtime });
    Object.assign(member, { scope, connections: new Map(), inbox: new Map(), commit: snapshot?.mark.index ?? 0 });
    const ignore = (): void => {};
    const connections = {
      get all() {
        return [...member.connections.values()];
      },
      get: (of: unknown) => [...member.connections.values()].find((connection) => connection.peer === of),
      ofMember: (of: MemberId) => [...member.connections.values()].find((connection) => connection.member === of),
      connectToSource: ignore,
    };
    const context = {
      env,
      scope,
      runtime,
      connections,
      name: "world",
      selfId: peer(name),
      groupId: hash("group") as UniqueId,
      networkId: hash("network") as UniqueId,
      logger: silentLogger,
      problems: { begin: ignore, end: ignore },
      snapshotEveryEntries: 1,
      diskSpace: {},
      entryArena: {},
      compatibility: { own: { format: undefined } },
      stats: { turns: new DurationHistogram(() => 0) },
      proposer: {
        onBatch: (batch: AppliedBatch) => this.#note(batch),
        onSession: ignore,
        onSessionEnd: ignore,
        isAwaited: () => false,
        pending: 0,
      },
      replicaEvents: { onFailure: (failure: unknown) => this.world.fail(failure) },
      onApplied: ignore,
      onChange: ignore,
      onRestored: ignore,
      onStorageFailure: (cause: unknown) => this.world.fail(cause),
    } as unknown as MemberContext;
    const leader = () => [...this.#members.values()].find((one) => one.isLeader && one.term === member.term);
    member.runner = new ReplicaRunner({
      context,
      incarnation: HOME,
      storage,
      driver: driverOf(member, () => leader()?.name),
      stored: { base: { index: 0, term: 0 }, entries: member.log, snapshot },
      leader: () => (leader() === undefined ? undefined : peer((leader() as Member).name)),
      source: () => undefined,
      monitorSource: {
        peer: context.selfId,
        group: context.groupId,
        member: memberId(peer(name), store(name)),
        incarnation: HOME,
      },
    });
    for (const other of this.#members.values())
      if (other.runner !== undefined && other !== member) this.#connection(member, other);
    this.#learn(member, BEGINNING.length);
    await this.#turn();
  }

  #connection(one: Member, other: Member): void {
    const { commandNames } = runtimeOf(machineOf(() => false));
    for (const [from, to] of [
      [one, other],
      [other, one],
    ] as const) {
      const connection = {
        peer: peer(to.name),
        member: memberId(peer(to.name), store(to.name)),
        machine: { format: undefined, version: 1, commands: commandNames },
        isOpen: true,
        link: { receivedBytes: 0 },
        get status() {
          return statusOf({ incarnation: HOME, role: "voter", isOpen: true, index: to.commit, term: to.term });
        },
        send: (frame: MemberFrame) => {
          const queue = to.inbox.get(from.name) ?? [];
          to.inbox.set(from.name, queue);
          queue.push(encodeFrame(frame));
        },
      };
      from.connections.set(to.name, connection as unknown as MemberConnection);
    }
    for (const [from, to] of [
      [one, other],
      [other, one],
    ] as const)
      from.runner.onConnection(from.connections.get(to.name) as MemberConnection);
  }

  #stop(member: Member): void {
    member.runner.stop();
    void member.scope.close();
    for (const other of this.#members.values()) {
      const connection = other.connections.get(member.name);
      other.connections.delete(member.name);
      other.inbox.delete(member.name);
      if (connection !== undefined) other.runner.onDisconnected(connection);
    }
  }

  #flush(from: Name, to: Name): void {
    const member = this.member(to);
    const queue = member.inbox.get(from) ?? [];
    const connection = member.connections.get(from);
    for (let next = queue.shift(); next !== undefined && connection !== undefined; next = queue.shift()) {
      member.runner.onFrame(connection, decodeFrame(next.kind, next.payload) as MemberFrame);
    }
  }

  #append(member: Member, kind: number, data: Uint8Array): void {
    member.log = [...member.log, { index: member.log.length + 1, term: member.term, kind, data }];
    member.match.set(member.name, member.log.length);
  }

  #follow(member: Member, term: Term): void {
    if (term === member.term) return;
    member.term = term;
    member.isLeader = false;
  }

  #commitVouched(follower: Member): void {
    if (follower.term !== 1 || follower.log.length < COMMAND) return;
    follower.owesReply = true;
    this.#learn(follower, COMMAND);
    follower.owesReply = false;
  }

  #learn(member: Member, commit: Index): void {
    if (commit <= member.commit) return;
    const entries = member.log.slice(member.commit, commit);
    member.commit = commit;
    member.runner.onCommitted(entries);
  }

  /** Notes the outcomes that callers hear. */
  #note({ outcomes }: AppliedBatch): void {
    for (const { type } of outcomes) {
      if (type === "applied") this.told.applied = true;
      if (type === "failed") this.told.failed = true;
    }
  }

  async #turn(ms = 2): Promise<void> {
    await new Promise<void>((resolve) => this.world.env("sim").after(ms, resolve));
    for (const { runner } of this.#members.values()) {
      // A caller may read the state at any time, and then knows that the command was applied.
      if (runner !== undefined && mayAnswer(runner) && stateOf(runner) !== "") this.told.applied = true;
    }
  }
}

function machineOf(throws: () => boolean) {
  return defineMachine("world", {
    state: () => ({ log: [] as string[] }),
    commands: {
      trip: (state, id: string) => {
        state.log.push(id);
        if (throws()) throw new Error("it lacks a field");
      },
    },
    queries: { log: (state) => state.log.join() },
  });
}

/** The member may answer weak reads. */
const mayAnswer = (runner: ReplicaRunner): boolean => runner.isSound && runner.isFinal(runner.replica.position, true);
const stateOf = (runner: ReplicaRunner): string => runner.replica.query("log") as string;

function driverOf(member: Member, leader: () => Name | undefined): RaftDriver {
  const raft = {
    base: { index: 0, term: 0 },
    get voters() {
      return member.voters;
    },
    get term() {
      return member.term;
    },
    get commit() {
      return member.commit;
    },
    get vouched() {
      return member.isLeader && member.term === 1 ? member.vouched : 0;
    },
    get last() {
      return { index: member.log.length, term: member.log.at(-1)?.term ?? 0 };
    },
    get leader() {
      const name = leader();
      return name === undefined ? undefined : memberId(peer(name), store(name));
    },
    termAt: (index: Index) => (index === 0 ? 0 : member.log[index - 1]?.term),
    entry: (index: Index) => member.log[index - 1],
    progress: () => [],
    entriesFrom: (from: Index, upTo: Index) => member.log.slice(from - 1, upTo),
  };
  return {
    raft,
    get isLeader() {
      return member.isLeader;
    },
    get owesReply() {
      return member.owesReply;
    },
    wake: () => {},
    compact: () => {},
    saveSnapshot: (snapshot: SnapshotWriter) =>
      member.storage.write({ truncateFrom: 1, entries: member.log }).then(() => snapshot.save()),
  } as unknown as RaftDriver;
}
