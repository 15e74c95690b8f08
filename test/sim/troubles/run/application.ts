// The application that every member runs: a state machine, collections, a database, a service, a topic and a gateway.
import type { Env } from "../../../../src/env/index.ts";
import type { LeadershipPreference, Network } from "../../../../src/index.ts";
import type * as library from "./library.ts";
import type { Probe } from "./probe.ts";

export type Library = typeof library;

/** The members by name. `a` leads all groups when the trouble starts. */
export type Layout = Readonly<Record<string, LeadershipPreference>>;

/** What all members of one run share. */
export interface Deployment {
  readonly mosaik: Library;
  readonly layout: Layout;
  readonly probe: Probe;
  /** Called before a command throws on this member. */
  onThrow: (member: string) => void;
}

export type App = Awaited<ReturnType<typeof startApp>>;

export const KiB = 1024;
/** These limits are far below the defaults, so that a trouble reaches them cheaply. */
export const OUTBOX_BYTES = 128 * KiB;
export const UNSERVED_QUEUE_BYTES = 16 * KiB;
const SNAPSHOT_EVERY_ENTRIES = 1_024;

const TOKEN = "a-token-for-the-table-of-troubles";

/** The commands that a timer can run. */
export type TimerCommand = "timer" | "timerJob" | "add" | "toSide" | "toUnserved" | "broken";

export interface TimerPlan {
  readonly command: TimerCommand;
  readonly ids: readonly string[];
  readonly inMs: number;
}

function definitionsOf({ defineDatabase, defineLocks, defineMap, defineQueue, defineTopic }: Library) {
  const queue = (name: string, maxBytes?: number) => defineQueue<string>(name, { keepDoneCount: 20, maxBytes });
  return {
    Emitted: queue("emitted"),
    Reported: queue("reported"),
    Mails: queue("mails"),
    Hooks: queue("hooks"),
    Values: defineMap<string, string>("values"),
    Locks: defineLocks("locks"),
    News: defineTopic<string>("news"),
    Shop: defineDatabase("shop", { migrations: ["CREATE TABLE items (id TEXT PRIMARY KEY, body TEXT)"] }),
    // Only troubles use these, so whatever happens to them should not concern the lanes.
    Imports: defineMap<string, string>("imports"),
    Side: queue("side", 512 * KiB),
    Unserved: queue("unserved", UNSERVED_QUEUE_BYTES),
  };
}

type Definitions = ReturnType<typeof definitionsOf>;

/** Its commands report to the probe. That changes no state, so they stay deterministic. */
function machineOf(deployment: Deployment, member: string, { Emitted, Reported, Side, Unserved }: Definitions) {
  const { probe, mosaik } = deployment;
  return mosaik.defineMachine("work", {
    emits: [Emitted, Reported, Side, Unserved],
    maxOutboxBytes: OUTBOX_BYTES,
    // An id starts with the name of its command, and all those commands take a string.
    onTimer: (id) => ({ [id.split("/")[0] as TimerCommand]: id }) as { add: string },
    state: () => ({ count: 0 }),
    commands: {
      add: (state, _padding: string) => ++state.count,
      setTimers(_, { command, ids, inMs }: TimerPlan, context) {
        for (const id of ids) {
          mosaik.setTimer(context, `${command}/${id}`, context.timeMs + inMs);
          if (command === "timer" || command === "timerJob") probe.expect(command, `${command}/${id}`, [], inMs);
        }
      },
      timer: (_, id: string) => probe.end("timer", id),
      timerJob: (_, id: string, context) => mosaik.emit(context, Emitted, id),
      order(_, id: string, context) {
        // Measured from the job's start, a build that starts no job during a trouble would seem the fastest.
        probe.expect("outcome", id);
        mosaik.emit(context, Reported, id);
      },
      outcome: (_, id: string) => probe.end("outcome", id),
      toSide: (_, value: string, context) => mosaik.emit(context, Side, value),
      toUnserved: (_, value: string, context) => mosaik.emit(context, Unserved, value.padEnd(KiB)),
      broken(_, _id: string): void {
        deployment.onThrow(member);
        throw new Error("a bug in one command");
      },
    },
    queries: { count: (state) => state.count },
  });
}

/** @param env - that of the member's process, in which the clients of its gateway run too */
export async function startApp(deployment: Deployment, name: string, network: Network, env: Env) {
  const { mosaik, layout, probe } = deployment;
  const definitions = definitionsOf(mosaik);
  const { Emitted, Reported, Mails, Hooks, Side, Unserved, Values, Imports, Locks } = definitions;
  const expect = Object.values(layout).filter((leadership) => leadership !== "observer").length;
  const options = { leadership: layout[name], expect, tuning: { snapshotEveryEntries: SNAPSHOT_EVERY_ENTRIES } };
  const work = network.groups.join("work", { ...options, machine: machineOf(deployment, name, definitions) });
  const data = network.collections.join("data", { ...options, maxBytes: 64 * KiB * KiB });
  const db = mosaik.openDatabase(network, definitions.Shop, options);

  mosaik.deliverJobs(work, data, Emitted);
  mosaik.deliverJobs(work, data, Reported, {
    onEnd({ value }) {
      probe.holdOutcome(value, name);
      return { outcome: value };
    },
  });
  mosaik.deliverJobs(work, data, Side, {
    onEnd: ({ value }) => (value === "outcome throws" ? { broken: value } : undefined),
  });
  mosaik.deliverJobs(work, data, Unserved);
  const serve = (queue: typeof Side, handler: (value: string) => void): unknown =>
    data.collection(queue).work(({ value }) => handler(value), { concurrency: 8 });
  serve(Emitted, (id) => probe.end("timerJob", id));
  serve(Reported, (id) => probe.holdOutcome(id, name));
  serve(Mails, (id) => probe.end("queueA", id));
  serve(Hooks, (id) => probe.end("queueB", id));
  serve(Side, (value) => {
    if (value === "handler throws") throw new Error("a bug in one handler");
  });

  // Each member calls a service that only the others serve, because a call prefers its own node.
  const serviceFor = (caller: string) => mosaik.defineService<string, number>(`for-${caller}`, { idempotent: true });
  for (const other of Object.keys(layout)) if (other !== name) network.services.serve(serviceFor(other), () => 1);
  const service = network.services.connect(serviceFor(name));
  const news = network.topics.open(definitions.News);
  const gateway = mosaik.simulatedGateway({ group: data, collections: [Values, Imports, Locks], token: TOKEN });
  const clientEnv = { clock: env.clock, random: env.random, after: env.after.bind(env), warn: () => {} };
  const connect = (timeoutMs?: number) =>
    mosaik.openClient(clientEnv, "http://gateway", { token: TOKEN, fetch: gateway.fetch, timeoutMs });

  await Promise.all([work, data, db, service].map((one) => one.when.online()));
  const inbox = await news.subscribe(name);
  return { ...definitions, name, network, work, data, db, service, news, inbox, connect };
}
