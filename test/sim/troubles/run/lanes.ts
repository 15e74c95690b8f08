import type { SeededRandom } from "../../../../src/env/index.ts";
import type { App, Deployment } from "./application.ts";
import type { Lane, Probe } from "./probe.ts";

/** The mean time between two calls of a light lane on one member. */
const EVERY_MS = 4_000;
const TIMER_MS = 300;

interface LightLane {
  readonly lane: Lane;
  readonly call: (id: string) => Promise<unknown>;
  /** Set if the work is done when a handler gets it, instead of when the call returns. */
  readonly endsLater?: true;
  /** A second member on which the work depends. */
  readonly receiver?: string;
}

/** The steady work of one process. */
export class Lanes {
  readonly app: App;
  readonly #probe: Probe;
  readonly #random: SeededRandom;
  readonly #onError: (error: unknown) => void;
  readonly #light: readonly LightLane[];
  #isStopped = false;
  #count = 0;

  /** @param onError - fails the run, so that no lane is silently missing */
  constructor(app: App, { layout, probe }: Deployment, random: SeededRandom, onError: (error: unknown) => void) {
    this.app = app;
    this.#probe = probe;
    this.#random = random;
    this.#onError = onError;
    const { name, data, Locks, inbox } = app;
    const client = app.connect();
    this.#light = lightLanesOf(app, client, Object.keys(layout));
    for (const lane of this.#light) this.#spawn(() => this.#repeat(lane));
    this.#spawn(async () => {
      for await (const { value } of inbox) probe.end("topic", value);
    });
    this.#spawn(() => this.#hold("lockHeld", (key) => data.collection(Locks).acquire(key)));
    this.#spawn(() => this.#hold("lockHeld5s", (key) => data.collection(Locks).acquire(key, { leaseMs: 5_000 })));
    this.#spawn(() => this.#hold("clientLock", (key) => client.collection(Locks).acquire(key)));
    if (layout[name] === "normal" || layout[name] === "reluctant") this.#spawn(() => this.#lead());
  }

  /** Starts no more work, as a service does before a graceful shutdown. */
  stop(): void {
    this.#isStopped = true;
  }

  /** Calls the light lanes now, in addition to their own rhythm, so that their longest wait is the whole length of a pause. */
  sample(only?: Lane): void {
    this.#spawn(async () => {
      await this.#sleep(1);
      for (const lane of this.#light) if (only === undefined || lane.lane === only) void this.#call(lane);
    });
  }

  /** Executes commands at a fixed rate, without waiting for them. */
  beBusy(perSecond: number, forMs: number): void {
    const random = this.#random.fork("busy");
    this.#spawn(async () => {
      for (const untilMs = this.#probe.nowMs() + forMs; this.#probe.nowMs() < untilMs; ) {
        await this.#sleep(around(1_000 / perSecond, random));
        void this.#call({ lane: "busy", call: () => this.app.work.execute({ add: "" }) });
      }
    });
  }

  /** Writes to each group, one call after another. A leader then sends to only as many followers as it needs. */
  writeBackToBack(forMs: number): void {
    const { work, data, db, Values } = this.app;
    const untilMs = this.#probe.nowMs() + forMs;
    const calls: readonly LightLane["call"][] = [
      () => work.execute({ add: "" }),
      (id) => data.collection(Values).set("back to back", id),
      (id) => db.query("INSERT OR REPLACE INTO items VALUES ('back to back', ?)", [id]),
    ];
    for (const call of calls) {
      this.#spawn(async () => {
        while (this.#probe.nowMs() < untilMs && (await this.#call({ lane: "backToBack", call })));
      });
    }
  }

  async #repeat(lane: LightLane): Promise<void> {
    const random = this.#random.fork(lane.lane);
    await this.#sleep(random.below(EVERY_MS));
    while (!this.#isStopped) {
      void this.#call(lane);
      await this.#sleep(around(EVERY_MS, random));
    }
  }

  /** @returns whether the call was made, and succeeded */
  async #call({ lane, call, endsLater, receiver }: LightLane): Promise<boolean> {
    const probe = this.#probe;
    if (this.#isStopped || probe.phase === "starting" || probe.phase === "draining") return false;
    // The time keeps the ids of a restarted process apart.
    const id = `${this.app.name}-${Math.round(probe.nowMs())}-${++this.#count}`;
    probe.expect(lane, id, receiver === undefined ? [this.app.name] : [this.app.name, receiver]);
    try {
      await call(id);
      if (!endsLater) probe.end(lane, id);
      return true;
    } catch (error) {
      probe.fail(lane, id, error);
      return false;
    }
  }

  /** Holds a lock throughout. Each second without it counts as a failure. */
  async #hold(lane: Lane, acquire: (key: string) => Promise<{ readonly signal: AbortSignal }>): Promise<void> {
    const { name } = this.app;
    let latest: AbortSignal | undefined;
    for (; !this.#isStopped; await this.#sleep(100)) {
      const signal = (await acquire(`${lane}/${name}`).catch(() => undefined))?.signal;
      if (signal === undefined) continue;
      latest = signal;
      if (!signal.aborted) await new Promise((resolve) => signal.addEventListener("abort", resolve));
      // Counting only the losses would favour a build that cannot take the lock again.
      this.#spawn(async () => {
        for (; !this.#isStopped && latest === signal; await this.#sleep(1_000))
          this.#probe.record(lane, [name], 0, "lost");
      });
    }
  }

  /** This lane waits while no member runs it, and fails each time that it has to start again. */
  async #lead(): Promise<void> {
    await this.app.work.whileLeader(async ({ signal }) => {
      for (let isFirst = true; !signal.aborted; isFirst = false) {
        this.#probe.recordLeading(isFirst ? "restarted" : undefined);
        await this.app.network.clock.sleep(100, { signal }).catch(() => {});
      }
    });
  }

  #sleep(ms: number): Promise<void> {
    return this.app.network.clock.sleep(ms);
  }

  #spawn(task: () => Promise<void>): void {
    task().catch((error: unknown) => this.#isStopped || this.#onError(error));
  }
}

function lightLanesOf(app: App, client: ReturnType<App["connect"]>, members: readonly string[]): LightLane[] {
  const { name, work, data, db, service, news, Values, Locks, Mails, Hooks } = app;
  const others = members.filter((member) => member !== name);
  const receiver = members[(members.indexOf(name) + 1) % members.length] as string;
  const setTimer = (command: "timer" | "timerJob", id: string): Promise<unknown> =>
    work.execute({ setTimers: { command, ids: [id], inMs: TIMER_MS } });
  return [
    // These commands also start the work of the lanes `timer`, `timerJob` and `outcome`.
    {
      lane: "command",
      call: (id) => Promise.all([setTimer("timer", id), setTimer("timerJob", id), work.execute({ order: id })]),
    },
    { lane: "query", call: () => work.query("count") },
    { lane: "map", call: (id) => data.collection(Values).set(name, id) },
    { lane: "queueA", call: (id) => data.collection(Mails).add(id), endsLater: true },
    { lane: "queueB", call: (id) => data.collection(Hooks).add(id), endsLater: true },
    { lane: "lockTake", call: (id) => data.collection(Locks).run(id, () => {}, { timeoutMs: 10_000 }) },
    { lane: "clientWrite", call: (id) => client.collection(Values).set(`client of ${name}`, id) },
    { lane: "sqlWrite", call: (id) => db.query("INSERT OR REPLACE INTO items VALUES (?, ?)", [name, id]) },
    { lane: "sqlRead", call: () => db.query("SELECT body FROM items WHERE id = ?", [name]) },
    // Only overlapping calls reach every server.
    { lane: "rpc", call: () => Promise.all(others.map(() => service.call(""))) },
    { lane: "topic", call: async (id) => news.publish(receiver, id), endsLater: true, receiver },
  ];
}

function around(meanMs: number, random: SeededRandom): number {
  return (meanMs * random.between(50, 150)) / 100;
}
