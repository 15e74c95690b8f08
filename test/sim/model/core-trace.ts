/**
 * Prints a history of the model in `core.ts` as a data test, which can be saved in `test/features/raft/data`.
 *
 * The commands deliver what the members have sent instead of injecting it, so the test stays meaningful once the bug is fixed. A lost message is never
 * delivered. The bench runs each command as it is printed, and must reach the same state as the model.
 */
import { isDeepStrictEqual } from "node:util";
import type { Entry, MemberId, Raft, RaftMessage } from "../../../src/raft/index.ts";
import { RaftBench } from "../../features/raft/bench.ts";
import { KIND_COMMAND, KIND_VOTERS, printEnvelope } from "../../features/raft/print.ts";
import { runLine } from "../../features/raft/walk-data.ts";
import { CoreModel, type Scenario, type State, type Trail } from "./core.ts";
import {
  COMMAND,
  type Event,
  type Hardware,
  LEASE_MS,
  type Member,
  NEVER_TICKS,
  type Outcome,
  votersEntry,
} from "./core-members.ts";
import type { Model } from "./explore.ts";

/** @param violation - found by `explore` in a model of this core and scenario */
export function printViolation(
  Core: typeof Raft,
  scenario: Scenario,
  { kind, trace }: { readonly kind: string; readonly trace: readonly string[] },
): string {
  const model = new CoreModel(Core, scenario);
  return printHistory(Core, scenario, replay(model, trace), kind);
}

/** Returns the state that the steps with these names lead to. */
function replay({ start, stepsFrom }: Model<State, string>, trace: readonly string[]): State {
  return trace.reduce((state, name) => {
    const step = [...stepsFrom(state)].find(({ action }) => action === name);
    if (step === undefined) throw new Error(`the model must have the step "${name}" of: ${trace.join("; ")}`);
    return step.state;
  }, start);
}

/** Prints everything that led to `end`, including the prelude. */
export function printHistory(Core: typeof Raft, scenario: Scenario, end: State, title: string): string {
  const trails: Trail[] = [];
  for (let trail = end.trail; trail !== undefined; trail = trail.earlier) trails.unshift(trail);
  const members = end.members.map((last) => trails.find(({ member }) => member.name === last.name)?.member ?? last);
  const names = members.map(({ name }) => name);
  const network: Event[] = [];
  const bench = new RaftBench(Core);
  let text = `# The explorer found: ${title}.\n`;
  const run = (lines: readonly string[]): void => {
    const output = lines.flatMap((line) => runLine(line, (command) => bench.run(command)));
    if (lines.length > 0) text += ["", ...lines, "----", ...(output.length > 0 ? output : ["ok"]), ""].join("\n");
  };
  const compare = ({ name, raft }: Member): void => {
    const [actual, expected] = [summaryOf(bench.raftOf(name)), summaryOf(raft)];
    if (actual !== expected) throw new Error(`the bench must reach ${expected}, got ${actual} after:\n${text}`);
  };
  run(setUp(scenario, members));
  for (const [at, { member, event }] of trails.entries()) {
    const translate = COMMANDS[event.type] as Translation<Event> | undefined;
    if (translate === undefined) throw new Error(`add a command for the event "${event.type}" to core-trace.ts`);
    run(translate(member.name, event, { scenario, member, members, network, later: trails.slice(at + 1) }));
    const outcome = outcomeOf({ member, event });
    // A failed assertion leaves the core in the middle of a step.
    if (outcome.failure !== undefined) return text;
    compare(outcome.member);
    members[names.indexOf(member.name)] = outcome.member;
    network.push(...outcome.sent.map((message) => message.event));
  }
  // This catches a step of the model that changes a member without an event.
  end.members.forEach(compare);
  run(["status"]);
  for (const { name, raft } of members) {
    if (raft.snapshot !== undefined) run([`snapshot ${name}`]);
    run([`log ${name}`]);
    if (raft.role === "leader") run([`progress ${name}`]);
  }
  // Leases may overlap only once the last of them has started.
  const waitsMs = members.map(({ raft, nowMs }) => Math.ceil((raft.lease?.fromMs ?? 0) - nowMs));
  if (scenario.hasLeases === true) run([`time ${Math.max(0, ...waitsMs)}`]);
  return text;
}

function outcomeOf({ member, event }: Pick<Trail, "member" | "event">): Outcome {
  return member.outcomes.get(event) as Outcome;
}

/** Leaves out the timers and the flow control, which the model does not distinguish. */
function summaryOf(raft: Raft): string {
  const omitted = ["electionRemainingTicks", "inflightBytes", "silentTicks"];
  return JSON.stringify({ ...raft.status(), lease: raft.lease }, (key, value) =>
    omitted.includes(key) ? undefined : value,
  );
}

function setUp(scenario: Scenario, members: readonly Member[]): string[] {
  const { voters, slowDisks = [], isInMemory, appendEntriesMax, hasLeases, leasesMs = {}, neverLeads = [] } = scenario;
  // A new property of the hardware does not compile until it is listed here.
  const lines: Record<keyof Hardware | "members", string[]> = {
    isInMemory: isInMemory === true ? ["in-memory"] : [],
    appendEntriesMax: appendEntriesMax === undefined ? [] : [`limits append-entries=${appendEntriesMax}`],
    hasLeases: hasLeases === true ? [`lease ${LEASE_MS}`] : [],
    leasesMs: hasLeases === true ? Object.entries(leasesMs).map(([name, ms]) => `lease ${ms} ${name}`) : [],
    neverLeads: neverLeads.map((name) => `never-lead ${name}`),
    members: [`add ${members.map(({ name }) => name).join(" ")} log=1 voters=${voters}`],
    slowDisks: slowDisks.map((name) => `disk ${name} manual`),
  };
  const links = members.map(({ name }) => openLinks(name, { scenario, members }));
  return [`ticks election=${NEVER_TICKS} heartbeat=0`, "vouching", ...Object.values(lines).flat(), ...links];
}

function openLinks(name: MemberId, { scenario, members }: Pick<Context, "scenario" | "members">): string {
  const peers = members.map((peer) => peer.name).filter((peer) => peer !== name);
  return `link-opened ${name} ${peers.join(" ")} self-commit=${scenario.isInMemory === true ? "memory" : "disk"}`;
}

interface Context {
  readonly scenario: Scenario;
  /** Before the event, like `members`. */
  readonly member: Member;
  readonly members: readonly Member[];
  /** The messages that the bench has not delivered yet. */
  readonly network: Event[];
  readonly later: readonly Trail[];
}

type Translation<E> = (name: MemberId, event: E, context: Context) => string[];

/** Prints an optional `key=value` word. */
function field(key: string, value: string | number | undefined): string {
  return value === undefined ? "" : ` ${key}=${String(value).replaceAll(" ", "-")}`;
}

/** A new type of event does not compile until it is listed here. `undefined` marks the inputs that the model never uses as events. */
const COMMANDS: { readonly [T in Event["type"]]: Translation<Event & { readonly type: T }> | undefined } = {
  sync: (name) => [`persist ${name}`],
  "sync-term": (name) => [`persist-hard-state ${name}`],
  crash: (name, _, context) => [`restart ${name}`, openLinks(name, context)],
  rollback: (name, _, context) => [`restart ${name} lose=1`, openLinks(name, context)],
  elect: (name, { successor, isLastResort }) => [
    `elect ${name}${field("successor", successor)}${isLastResort === true ? " last-resort" : ""}`,
  ],
  hold: (name) => [`batch ${name}`],
  renew: (name, { confirmedMs }) => [["renew", name, ...confirmedMs].join(" ")],
  // The bench has one clock for all members.
  time: (name, { nowMs }, { member, members }) => [
    ...(members.some((one) => one.nowMs === nowMs) ? [] : [`time ${nowMs - member.nowMs}`]),
    `step ${name}`,
  ],
  tick: (name, { count }) => [`tick ${name} count=${count}`],
  propose: (name, { entries }) =>
    entries.map(({ kind, data }) => (kind === COMMAND ? `propose ${name} x` : `change ${name} ${data}`)),
  read: (name, { id, from }) => [`read ${name} ${id}${field("from", from)}`],
  transfer: (name, { to }) => [`transfer ${name} ${to ?? ""}`.trim()],
  resend: (name, { to }) => [`resend ${name} ${to}`],
  compact: (name, { snapshot, upTo }) => [`compact ${name} ${snapshot}${field("keep", snapshot - upTo || undefined)}`],
  "link-opened": (name, { peer, selfCommit, opening }) => [
    `link-opened ${name} ${peer}${field("self-commit", selfCommit)}${field("opening", opening)}`,
  ],
  message: (name, event, context) => [delivery(name, event, context)],
  learn: (name, { prev, entries: [entry], commit }, { members }) => {
    const isSource = ({ raft }: Member): boolean =>
      raft.commit === commit &&
      raft.entry(prev.index + 1)?.term === entry?.term &&
      raft.termAt(prev.index) === prev.term;
    return [`fetch ${name} ${members.find(isSource)?.name}`];
  },
  installed: (name, { snapshot }, { members }) => [
    `install ${name} ${members.find(({ raft }) => isDeepStrictEqual(raft.snapshot, snapshot))?.name}`,
  ],
  woken: undefined,
  campaign: undefined,
  receiving: undefined,
  persisted: undefined,
  "hard-state-persisted": undefined,
  "link-closed": undefined,
};

function delivery(to: MemberId, event: Event & { readonly type: "message" }, { network, later }: Context): string {
  const printed = printEnvelope({ from: event.from, to, message: inBench(event.message) });
  // The model makes up some messages, such as the heartbeats that the driver sends.
  if (!network.includes(event)) return `message ${printed}`;
  const next = later.find((one) => one.event === event || outcomeOf(one).sent.some((sent) => sent.event === event));
  const isLastCopy = network.indexOf(event) === network.lastIndexOf(event);
  if (isLastCopy && next?.event === event) return `deliver-one ${printed} keep`;
  network.splice(network.indexOf(event), 1);
  return `deliver-one ${printed}`;
}

/** The bench numbers the kinds of entries differently, and its commands have a text. */
function inBench(message: RaftMessage): RaftMessage {
  if (message.type !== "append") return message;
  const converted = (entry: Entry): Entry => {
    if (entry.kind === COMMAND) return { ...entry, kind: KIND_COMMAND, data: Buffer.from("x") };
    return entry.kind === votersEntry([]).kind ? { ...entry, kind: KIND_VOTERS } : entry;
  };
  return { ...message, entries: message.entries.map(converted) };
}
