// Random commands for the replicated state of queues, sent through the real codec. To repeat a failure, call `play` with only its seed and version.

import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import { inspect } from "node:util";
import {
  CollectionsState,
  captureState,
  clearKeys,
  expire,
  KIND,
  LayeredStore,
  LIFETIME_MS_MAX,
  OPERATION_TYPES,
  type Operation,
  setBound,
  spliceItems,
} from "../../../src/collections/state/index.ts";
import * as q from "../../../src/collections/state/queue/index.ts";
import { restoreState } from "../../../src/collections/state/snapshot.ts";
import { writeCodec } from "../../../src/collections/state/write-codec.ts";
import { Rejection } from "../../../src/env/index.ts";
import { ByteReader, ByteWriter } from "../../../src/wire/index.ts";
import { FIRST_SEED, SEEDS } from "../../support/seeds.ts";
import { FuzzRandom } from "../../system/fuzz/fuzz-random.ts";
import { Replicas } from "../collections/replicas.ts";
import { checkNothingIsDue, checkState, queuesOf } from "./state-invariants.ts";
import { PEER, RandomOperations } from "./state-operations.ts";

const CODEC = writeCodec(OPERATION_TYPES);
const ITEMS_PART = 1;
/** These use whatever memory is left instead of being rejected, so a client sends each in a separate command. */
const SELF_LIMITING = [41, 51, 57];

const bytesOf = (parts: Iterable<Uint8Array>): Buffer => Buffer.concat([...parts]);
const itemsOf = (parts: readonly Uint8Array[]): Buffer => bytesOf(parts.filter((part) => part[0] === ITEMS_PART));

/** A new worker without limits takes jobs. */
function takeJobs(name: string): Operation[] {
  const limit = { running: 0, rate: undefined };
  const keep = { keepDoneMs: 1, keepFailedMs: 1, bytesMax: 0 };
  const worker = { id: 9, peer: PEER, leaseMs: 1, concurrency: 9, attempts: 1, limit, limitPerKey: limit, ...keep };
  return [q.registerWorker(name, worker), q.workInQueue(name, { worker: 9, reports: [], step: "take", slotsMax: 9 })];
}

/** A state, and a copy that is restored from its snapshot now and then. Both get every command. */
class Run {
  readonly state = new CollectionsState(OPERATION_TYPES);
  readonly history: unknown[] = [];
  readonly #chance: FuzzRandom;
  readonly #random: RandomOperations;
  readonly #version: number;
  #copy = new CollectionsState(OPERATION_TYPES);
  #snapshot = [...captureState(this.state)];
  #timeMs = 1;

  constructor(seed: number, version: number) {
    this.#version = version;
    this.#chance = new FuzzRandom(seed);
    this.#random = new RandomOperations(this.#chance, this.state, version);
    this.#setLimit();
  }

  step(): void {
    const chance = this.#chance;
    if (chance.isOneIn(8)) return this.#pass(chance.pick([0, 1, 300, 1_000, 2_000, chance.size(20_000)]));
    if (chance.isOneIn(60)) return this.#setLimit();
    if (chance.isOneIn(10)) this.#copy = restoreState(this.#snapshot, OPERATION_TYPES);
    const more = chance.isOneIn(4) ? chance.list(8, () => this.#random.next()) : [];
    const operations = [this.#random.next(), ...more];
    const { wallMs } = this.#random;
    const oddMs = chance.pick([undefined, 0, wallMs - 3_000, wallMs + 3_000, Number.MAX_SAFE_INTEGER]);
    if (chance.isOneIn(4)) this.#draft(operations);
    this.#send(operations, { wallMs: chance.isOneIn(15) ? oddMs : wallMs });
  }

  /** A worker without limits can end every job, once all delays and leases have passed. */
  runAllJobs(): void {
    this.#send([setBound(PEER, undefined)]);
    this.#pass(2 * LIFETIME_MS_MAX);
    const open = () => queuesOf(this.state).filter((queue) => queue.openCount > 0);
    for (let round = 0; open().length > 0; round++) {
      ok(round < 50, "a job never ends");
      for (const { name, indexes } of open()) {
        // The delay of a job may reach beyond the end of the wall clock.
        for (const { id } of indexes.delayed.capture()) this.#send([q.retryInQueue(name, id)]);
        this.#send([q.pauseQueue(name, false), ...takeJobs(name)]);
      }
      this.#pass(3_600_000);
    }
  }

  deleteEverything(): void {
    for (const { name, kind } of [...this.state.all]) {
      if (kind === KIND.map) this.#send([clearKeys(kind, name)]);
      else if (kind === KIND.list) this.#send([spliceItems(name, 0, 0, 1_000, [])]);
      else this.#send([q.clearQueue(name, undefined), q.clearMarks(name), q.pauseQueue(name, false)]);
    }
    this.#pass(2 * LIFETIME_MS_MAX);
    deepEqual([[...this.state.names], this.state.bytes], [[], 0], "something is left behind");
  }

  #setLimit(): void {
    this.#send([setBound(PEER, this.#chance.pick([undefined, undefined, 4_000, 7_000, 12_000, 20_000, 40_000]))]);
  }

  /** Lets time pass, and rings the alarms as the leader does. */
  #pass(ms: number): void {
    const timeMs = (this.#timeMs += ms);
    // The state caps the wall clock.
    const wallMs = (this.#random.wallMs = Math.min(this.#random.wallMs + ms, LIFETIME_MS_MAX));
    const leader = this.#chance.pick([this.state, this.#copy]);
    for (let round = 0; round < 20; round++) {
      const due = [...leader.schedule.take(timeMs, timeMs + 1, 99), ...leader.deadlines.take(wallMs, wallMs + 1, 99)];
      const alarms = due.filter(({ collection }) => collection !== "");
      if (alarms.length > 0) this.#send(alarms.map(({ collection, key }) => expire(collection, KIND.queue, key)));
      else if ((leader.schedule.nextMs ?? timeMs + 1) > timeMs && (leader.deadlines.nextMs ?? wallMs + 1) > wallMs)
        return checkNothingIsDue(this.state, timeMs, wallMs);
    }
    ok(false, "an alarm keeps ringing");
  }

  /** Applies operations as the draft of a transaction does. */
  #draft(operations: readonly Operation[]): void {
    const draft = new LayeredStore(this.state, 1);
    for (const operation of operations)
      if ((draft.find(operation.collection) ?? operation).kind === operation.kind)
        OPERATION_TYPES.of(operation).apply(draft, operation);
    ok(bytesOf(captureState(this.state)).equals(bytesOf(this.#snapshot)), "a draft has changed the state");
  }

  #send(operations: readonly Operation[], { wallMs }: { wallMs: number | undefined } = this.#random): void {
    const { state } = this;
    const [before, captured, bytesBefore] = [this.#snapshot, captureState(state), state.bytes];
    const call = state.position + 1;
    const header = {
      client: 1,
      call,
      settled: call - 1,
      doubtful: [],
      first: call,
      isRepeated: false,
      preconditions: [],
    };
    const writer = new ByteWriter();
    CODEC.write(writer, { ...header, wallMs, operations });
    const bytes = writer.finish();
    this.history.push({ position: call, timeMs: this.#timeMs, wallMs, operations });
    const [outcome, ofCopy] = [state, this.#copy].map((one) => {
      try {
        const write = CODEC.read(new ByteReader(bytes), bytes.length);
        return { answer: one.apply(write, { position: call, timeMs: this.#timeMs, version: this.#version }) };
      } catch (error) {
        // Any other error would stop the group.
        if (!(error instanceof Rejection)) throw error;
        return { reason: error.reason };
      }
    });
    this.#snapshot = [...captureState(state)];
    checkState(state);
    deepEqual(ofCopy, outcome, "a restored state answers differently");
    ok(bytesOf(captureState(this.#copy)).equals(bytesOf(this.#snapshot)), "a restored state differs");
    equal(this.#copy.finishedJobBytes, state.finishedJobBytes);
    ok(bytesOf(captured).equals(bytesOf(before)), "a command has changed an earlier capture");
    if (outcome?.reason) ok(itemsOf(before).equals(itemsOf(this.#snapshot)), "a rejected command has had an effect");
    if (operations.length === 1 || !operations.some(({ code }) => SELF_LIMITING.includes(code)))
      ok(state.bytes <= Math.max(bytesBefore, state.bytesMax), `${state.bytes} bytes exceed ${state.bytesMax}`);
  }
}

function play(seed: number, version: number): void {
  const run = new Run(seed, version);
  try {
    for (let step = 0; step < 120; step++) run.step();
    if (seed % 2 === 0) run.runAllJobs();
    run.deleteEverything();
  } catch (cause) {
    const last = inspect(run.history.slice(-2), { depth: 7, maxStringLength: 12, breakLength: 150, compact: 6 });
    throw new Error(`seed ${seed} at version ${version} failed after ${last}`, { cause });
  }
}

test("the state of queues stays consistent under random commands", () => {
  for (let seed = 0; seed < 10 * SEEDS.length ** 3; seed++)
    for (const version of [2, 3, 6]) play(FIRST_SEED - 1 + seed, version);
});

// Few seeds reach the following cases.

function addJob(id: string, ...after: string[]): Operation {
  const names = after.map((parent) => ({ queue: "q", id: parent }));
  const job = { id, value: "v", lane: undefined, priority: 0, dueAtMs: 0, after: names };
  return q.addToQueue("q", { job, replaces: true }, "", 0);
}

test("a command cannot use the name of a list that it starts to follow for a queue", () => {
  equal(new Replicas().write([q.startFollowing("p", "q", 0, 1), addJob("a")]), "refused: kind");
});

test("a snapshot holds the replacement of a running job", () => {
  const replicas = new Replicas();
  replicas.write([addJob("a"), ...takeJobs("q"), addJob("a")]);
  ok(q.queueIn(replicas.state, "q")?.entries.get("a")?.next);
  replicas.check();
});

test("`clear` deletes the jobs that were in a state before it deleted the first one", () => {
  for (const [state, left] of Object.entries({ waiting: ["b", "c"], blocked: ["a"] })) {
    const replicas = new Replicas();
    replicas.write([addJob("a"), addJob("b", "a"), addJob("c", "b")]);
    deepEqual(replicas.write([q.clearQueue("q", state as q.JobState)]), [3 - left.length, 0]);
    deepEqual(
      Array.from(replicas.state.find("q")?.content() ?? [], ({ key }) => key),
      left,
    );
  }
});
