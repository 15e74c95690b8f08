// The phases in which the application goes wrong. Customers keep ordering, and `Load` checks that they are not held up.
import { deepEqual, equal, ok } from "node:assert/strict";
import type { ProblemCode } from "../../../../src/index.ts";
import { inspectGroup } from "../busy-nodes.ts";
import type { Chore } from "./chores.ts";
import type { Load } from "./load.ts";
import { type Build, type Member, PATIENT, type Service, TUNING } from "./service.ts";

export const MISTAKES = [throwInTimers, throwInOutcomes, burstOfTimers, rollBackWithSnapshot, rollBackWithoutSnapshot];

/** Long enough that a rollback is complete before the timer is due. */
const REMINDER_MS = 20_000;
const HALTED = /command `(askForReminder|remind)` .* this build does not define it/;

function throwInTimers(service: Service, load: Load): Promise<void> {
  return throwUntilFixed(service, load, "survey", "timer-failed");
}

function throwInOutcomes(service: Service, load: Load): Promise<void> {
  return throwUntilFixed(service, load, "mailed", "on-end-failed");
}

async function throwUntilFixed(service: Service, load: Load, chore: Chore, problem: ProblemCode): Promise<void> {
  const count = service.between(100, 150);
  await load.promptly(async () => {
    await load.execute({ startChores: { chore, count } }, PATIENT.timeoutMs);
    await service.sim.sleep(4_000);
  });
  await untilReported(service, problem);
  equal((await runsOf(service, chore)).length, 0);
  service.bugs.delete(chore);
  await service.restart(service.members);
  const runs = await untilDone(service, chore, count);
  // The command of `onEnd` may run twice.
  if (chore !== "mailed") deepEqual(new Set(runs), new Set([1]));
}

/** The invoices are several times as large as the outbox, and the timers can fire faster than they are delivered. */
async function burstOfTimers(service: Service, load: Load): Promise<void> {
  const { sim, members } = service;
  const count = service.between(1_500, 2_000);
  await load.promptly(async () => {
    const id = await load.place(1_000);
    await load.execute({ startChores: { chore: "renew", count } }, PATIENT.timeoutMs);
    await service.next("timer");
    let isOver = false;
    const done = untilDone(service, "renew", count).finally(() => (isOver = true));
    // The outbox may be full for only milliseconds.
    for (; !isOver; await sim.sleep(sim.random() * 10)) await load.send({ reschedule: { id, timeoutMs: 1_000 } });
    deepEqual(new Set(await done), new Set([1]));
  });
  await service.pick(members).run(async ({ invoices }) => {
    await sim.until(() => invoices.counts.waiting >= count, { withinMs: 10_000 });
    equal(await invoices.clear(PATIENT), count);
  });
}

/** The leader cannot know which timers of the snapshot are reminders, so their order waits for the roll forward. */
async function rollBackWithSnapshot(service: Service, load: Load): Promise<void> {
  const { sim, members } = service;
  const id = await askForReminder(service, load);
  for (const member of members) await member.run(({ orders }) => orders.compact());
  await deploy(service, members, "version 2");
  await sim.sleep(REMINDER_MS);
  await load.promptly(() => sim.sleep(2_000));
  await untilReported(service, "timers-held");
  await rollForward(service, load, members, id);
}

/** A member halts at the command that it lacks. If it is the only one, the others continue to serve. */
async function rollBackWithoutSnapshot(service: Service, load: Load): Promise<void> {
  const { sim, members } = service;
  const id = await askForReminder(service, load);
  const rolledBack = sim.random() < 0.5 ? members : [service.pick(members)];
  sim.simulation.expectedErrors = HALTED;
  await deploy(service, rolledBack, "version 2");
  await untilReported(service, "ended");
  const others = members.filter((member) => !rolledBack.includes(member));
  await sim.sleep(REMINDER_MS);
  if (others.length > 0) await load.promptly(() => load.expectEnd(id), others);
  await rollForward(service, load, rolledBack, id);
}

/** @returns an order that times out after its reminder. Only the log has the command that has set the reminder */
async function askForReminder(service: Service, load: Load): Promise<string> {
  const { members } = service;
  await deploy(service, members, "reminders");
  await service.untilOnline();
  const id = await load.place(REMINDER_MS + 5_000);
  await service.sim.until(() => service.ledger.statusOf(id) === "paid", { withinMs: 30_000 });
  // Members take a snapshot whenever the log reaches a multiple of this length, which must not happen in the rollback.
  const { snapshotEveryEntries } = TUNING;
  const lastIndex = (): number => inspectGroup(members[0] as Member, "orders")?.last.index ?? 0;
  while (lastIndex() % snapshotEveryEntries > snapshotEveryEntries / 2)
    await load.execute({ startChores: { chore: "renew", count: 0 } }, PATIENT.timeoutMs);
  await load.execute({ askForReminder: { id, timeoutMs: REMINDER_MS } }, PATIENT.timeoutMs);
  for (const member of members) await member.run(({ orders }) => orders.query({ status: id }, PATIENT));
  return id;
}

async function rollForward(service: Service, load: Load, members: readonly Member[], id: string): Promise<void> {
  // An upgraded leader sends the reminder, at which the members that are still rolled back halt.
  service.sim.simulation.expectedErrors = HALTED;
  await deploy(service, members, "reminders");
  await service.untilOnline();
  service.sim.simulation.expectedErrors = undefined;
  await load.expectEnd(id);
}

/** Restarts the members that run a different build, one at a time. It does not wait for the orders, which may halt. */
async function deploy(service: Service, members: readonly Member[], build: Build): Promise<void> {
  for (const member of service.shuffled(members)) {
    if (service.buildOf(member.name) === build) continue;
    await service.install(member, build);
    await member.restart();
    await member.run(({ jobs }) => jobs.when.online(PATIENT));
  }
}

function untilReported({ sim, members }: Service, problem: ProblemCode): Promise<void> {
  const reports = ({ network }: Member): boolean => network.status().problems.some(({ code }) => code === problem);
  return sim.simulation.until(() => members.some(reports), 30_000, `the problem \`${problem}\``);
}

/** @returns how often the command has run, for each chore that is done */
async function runsOf({ members: [member] }: Service, chore: Chore): Promise<number[]> {
  return (await (member as Member).run(({ orders }) => orders.query({ runs: chore }, { consistency: "weak" }))).result;
}

async function untilDone(service: Service, chore: Chore, count: number): Promise<number[]> {
  for (let waitedMs = 0; ; waitedMs += 50) {
    const runs = await runsOf(service, chore);
    if (runs.length === count) return runs;
    ok(waitedMs < 120_000, `\`${chore}\` has run for only ${runs.length} of ${count} chores`);
    await service.sim.sleep(50);
  }
}
