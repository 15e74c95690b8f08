import { deepEqual, equal, ok } from "node:assert/strict";
import { isDeepStrictEqual } from "node:util";
import { DRIFT_PPM_MAX } from "../../../../src/sim/time-invariants.ts";
import { RunViolation } from "../../invariants/index.ts";
import { story } from "../story.ts";
import type { StorySim } from "../story-sim.ts";
import { FINAL, type History, type Outcomes } from "./ledger.ts";
import { Load } from "./load.ts";
import { MISTAKES } from "./mistakes.ts";
import { CURRENT, type Member, PATIENT, type Release, Service } from "./service.ts";

/** What every run must have seen. */
const CASES = [
  ...["first release runs version 1", "new mosaik runs version 1", "version 2 runs version 1"],
  ...["expire in version 1", "refundEnded in version 1", "timeOut of an order from version 1"],
  ...["charge done", "charge declined", "charge error", "charge cancelled", "charge deleted", "charge worker-lost"],
  ...["refund done", "refund unavailable", "refund retried"],
  ...["accept with a due timer", "reschedule with a due timer", "timeout during the charge"],
  "timeOut and refund in both histories",
  ...FINAL,
];
const OPEN_STATES = ["blocked", "delayed", "waiting", "running"] as const;
const SETTLE_MS = 90_000;

/** @param first - the mosaik that the service starts with */
export async function runOrders(sim: StorySim, first: Release = CURRENT): Promise<void> {
  const service = new Service(sim, first);
  await service.start();
  const hosts = service.nodes.map(({ name }) => sim.simulation.node(name).machine);
  for (const host of hosts) host.setDrift(Math.round((2 * sim.random() - 1) * DRIFT_PPM_MAX));
  const load = new Load(service);
  for (const phase of [deploy, ...service.shuffled(MISTAKES), crashAndPartition, skewClocks, compact, restore]) {
    sim.simulation.trace.add("sim", `starts the phase ${phase.name}`);
    await phase(service, load);
    await check(service);
  }
  ok(hosts.some(({ driftedTimers }) => driftedTimers > 0));
  deepEqual(
    CASES.filter((name) => !service.ledger.seen.has(name)),
    [],
  );
}

/** Upgrades mosaik, then increases `version`, and lets the older jobs finish before the worker stops calling `execute`. */
async function deploy(service: Service, load: Load): Promise<void> {
  const { sim, ledger, members, worker } = service;
  const old = await load.place(3_000_000);
  await load.during(async () => {
    await sim.until(() => ledger.seen.has("refundEnded in version 1"), { withinMs: 60_000 });
    for (const build of ["new mosaik", "version 2"] as const)
      for (const node of service.shuffled(service.nodes)) {
        await service.deploy(node, build);
        await sim.sleep(sim.random() * 2_000);
      }
    await sim.until(() => ledger.seen.has("place in version 2"), { withinMs: 120_000 });
    await service.pick(members).run(async ({ jobs, charge, refund }) => {
      await jobs.sync(PATIENT);
      for (const queue of [charge, refund])
        for (const { id } of OPEN_STATES.flatMap((state) => [...queue.jobs(state)]))
          await sim.until(() => queue.get(id)?.endedAtMs !== undefined, { withinMs: 60_000 });
    });
    await service.deploy(worker, "only jobs");
    load.hasFailures = true;
    await load.execute({ reschedule: { id: old, timeoutMs: 1_000 } }, PATIENT.timeoutMs);
  });
}

/** Most faults hit a member within milliseconds of a command that it sends, which may or may not commit. */
async function crashAndPartition(service: Service, load: Load): Promise<void> {
  const { sim, provider, worker } = service;
  const isolate = async (node: Member | typeof worker): Promise<void> => {
    const others = service.nodes.filter((other) => other !== node);
    sim.cut(node, others);
    // Longer than an election, and often than a job's lease.
    await sim.sleep(4_000 + sim.random() * 4_000);
    sim.heal();
    await service.untilOnline();
  };
  const crash = (node: Member) => service.restart([node], { downMs: sim.random() * 4_000 });
  await load.during(async () => {
    for (const moment of ["timer", "report"] as const)
      for (const fault of service.shuffled([crash, isolate])) {
        const { leaderships } = sim.simulation.invariants;
        const victim = await service.next(moment);
        await sim.sleep(sim.random() * 4);
        await fault(victim);
        if (moment === "timer") ok(sim.simulation.invariants.leaderships > leaderships, "the leader has survived");
      }
    await isolate(worker);
    const id = await load.place(20_000, "worker-lost");
    await sim.until(() => provider.countOf("charge", id) > 0, { withinMs: 60_000 });
    await service.restart([worker]);
    await service.restart(service.members, { downMs: 3_000 });
  });
}

/** The leader's wall clock is ahead, then behind, and then a majority is ahead, which moves the group's clock. */
async function skewClocks(service: Service, load: Load): Promise<void> {
  const { sim, members } = service;
  const skew = async (nodes: readonly Member[], byMs: number): Promise<void> => {
    const hosts = nodes.map(({ name }) => sim.simulation.node(name).machine);
    for (const host of hosts) host.jumpWallClock(byMs);
    await sim.sleep(3_000);
    ok(nodes.includes(await service.next("timer")), "no timer fired on a wrong clock");
    for (const host of hosts) host.jumpWallClock(-byMs);
  };
  await load.during(async () => {
    for (const byMs of [20_000, -20_000]) await skew([await lead(service.pick(members))], byMs);
    const id = await load.place(25_000);
    await skew(members, 60_000);
    await untilRefunded(service, id, 10_000);
  });
}

/** After all members have compacted and restarted, a new member must fire timers that it knows only from a snapshot. */
async function compact(service: Service, load: Load): Promise<void> {
  const { sim, members } = service;
  const id = await load.place(50_000);
  const before = sim.simulation.invariants.snapshots;
  await load.during(async () => {
    await sim.sleep(2_000);
    for (const member of members)
      await member.run(({ orders, jobs }) => Promise.all([orders.compact(), jobs.compact()]));
    await service.restart(service.nodes);
  });
  const newcomer = service.pick(members);
  await service.restart([newcomer], { keepDisk: false });
  const { peerId } = newcomer.network;
  const votes = () => newcomer.run(({ orders }) => orders.members.find(({ id }) => id === peerId)?.role === "voter");
  await sim.until(votes, { withinMs: 90_000 });
  await lead(newcomer);
  const after = sim.simulation.invariants.snapshots;
  ok(after.compactions > before.compactions && after.restores > before.restores);
  equal((await newcomer.run(({ orders }) => orders.query({ status: id }))).result, "paid");
  await untilRefunded(service, id, 60_000);
  ok(await newcomer.run(({ orders }) => orders.isLeader));
}

/** The backup has an order whose timer fires, and whose refund is paid, both before and after the restore. */
async function restore(service: Service, load: Load): Promise<void> {
  const { sim, ledger } = service;
  const id = await load.place(10_000);
  let position = 0;
  let backups: Service["backups"] = [];
  await load.during(async () => {
    await sim.sleep(3_000);
    position = ledger.position;
    backups = await service.backUpAll();
    await untilRefunded(service, id, 60_000);
  });
  await check(service);
  const lostUpTo = ledger.position;
  sim.allowRivals();
  service.backups = backups;
  await service.restart(service.nodes, { keepDisk: false });
  ledger.onRestore(await historyOf(service), position, lostUpTo);
  await load.during(() => sim.sleep(5_000));
}

/** Waits for all orders and jobs to end. It only reads local copies, because a timer must also fire in an idle group. */
async function check(service: Service): Promise<void> {
  const { sim, ledger, members } = service;
  const isSettled = (member: Member): Promise<boolean> =>
    member.run(async ({ orders, charge, refund }) => {
      const { result } = await orders.query("statuses", { consistency: "weak" });
      const hasOpenJobs = [charge, refund].some(({ counts }) => OPEN_STATES.some((state) => counts[state] > 0));
      return !hasOpenJobs && [...result.values()].every((status) => FINAL.includes(status));
    });
  const member = service.pick(members);
  for (let waitedMs = 0; waitedMs < SETTLE_MS && !(await isSettled(member)); waitedMs += 1_000) await sim.sleep(1_000);
  // A report may have to wait for a lease, and a cancelled timer must get its chance to fire.
  await sim.sleep(10_000);
  ledger.checkEnd(await historyOf(service), await outcomesOf(member));
  deepEqual(
    service.nodes.flatMap(({ network }) => network.status().problems.map(({ message }) => message)),
    [],
  );
}

/** @throws RunViolation unless all members have the same */
async function historyOf({ members, sim }: Service): Promise<History> {
  for (;;) {
    const reads = members.map((member) => member.run(({ orders }) => orders.query("steps", PATIENT)));
    const [first, ...others] = await Promise.all(reads);
    if (first === undefined || others.some(({ position }) => position !== first.position)) await sim.sleep(100);
    else if (others.every(({ result }) => isDeepStrictEqual(result, first.result))) return first.result;
    else throw new RunViolation("equal-states", `the members have different orders at position ${first.position}`);
  }
}

function outcomesOf(member: Member): Promise<Outcomes> {
  return member.run(async ({ jobs, charge, refund }) => {
    await jobs.sync(PATIENT);
    const outcomesIn = (queue: typeof charge): Map<string, string[]> => {
      const outcomes = new Map<string, string[]>();
      for (const state of [...OPEN_STATES, "done", "failed", "cancelled"] as const)
        for (const job of queue.jobs(state)) {
          const outcome = job.state === "done" ? job.result : job.endedAtMs === undefined ? state : job.failure?.reason;
          outcomes.set(job.value, [...(outcomes.get(job.value) ?? []), String(outcome)]);
        }
      return outcomes;
    };
    return { charge: outcomesIn(charge), refund: outcomesIn(refund) };
  });
}

async function lead(member: Member): Promise<Member> {
  await member.run(({ orders }) => orders.transferLeadership(member.network.peerId, PATIENT));
  return member;
}

function untilRefunded(service: Service, id: string, withinMs: number): Promise<void> {
  return service.sim.until(() => service.provider.countOf("refund", id) > 0, { withinMs });
}

story("each order ends in one final state, through a deploy, faults and a restore", runOrders);
