import { MosaikError } from "../../../../src/env/index.ts";
import { type CollectionGroup, defineMap } from "../../../../src/index.ts";
import { type RunReport, verdictOf } from "../../../../src/sim/report.ts";
import { type SimulatedNode, Simulation } from "../../../../src/sim/simulation.ts";
import { forbidFalseProblems } from "../../invariants/false-problems.ts";
import { RunViolation } from "../../invariants/index.ts";
import { keepBusy } from "../../stories/busy-nodes.ts";
import type { CollectionsRunContext } from "../collections/client.ts";
import { closeAll, newContext } from "../collections/setup.ts";
import { drawBurstsPlan, ROLES, type Round } from "./plan.ts";

const MEMBERS = ["ada", "bob", "cyd"];
/** 10 Gbit/s. A link also gives each connection the buffers of a real socket, which fill while the receiver is blocked. */
const FAST_LINK = { delayUs: 100, bytesPerSecond: 1_250_000_000 };
const WITHIN_MS = 30_000;
const Values = defineMap<number, Uint8Array>("values");

interface Member {
  readonly node: SimulatedNode;
  readonly group: CollectionGroup;
}

/** Members write megabytes at once on a fast network, while long tasks block their event loops. No other fault occurs, so every write must succeed. */
export async function runBursts(seed: number, keepTrace: boolean): Promise<RunReport> {
  const simulation = new Simulation({ seed, keepTrace });
  forbidFalseProblems(simulation);
  const context = newContext(simulation, { thinkMsMax: 0 });
  const verdict = await simulation.world
    .run(() => play(context))
    .then(
      () => verdictOf(false, undefined),
      (cause: unknown) => verdictOf(true, cause),
    );
  return simulation.report(verdict, context.operations, ["pause"]);
}

async function play(context: CollectionsRunContext): Promise<void> {
  const { simulation } = context;
  const { isDurable, rounds } = drawBurstsPlan(simulation.random.fork("bursts-plan"));
  simulation.links.defaultOf = () => FAST_LINK;
  const members: Member[] = [];
  for (const name of MEMBERS) {
    const node = await simulation.addNode(name, {}, { isDurable });
    members.push({ node, group: node.network.collections.join("shop", { expect: MEMBERS.length }) });
  }
  const isWhole = (): boolean =>
    members.some(({ group }) => group.isLeader) && members.every(({ group }) => group.state === "online");
  for (const [number, round] of rounds.entries()) {
    await simulation.until(isWhole, WITHIN_MS, "all members to be online");
    const byRole = [...members].sort((one, two) => Number(two.group.isLeader) - Number(one.group.isLeader));
    await playRound(context, byRole, round, new Uint8Array(round.valueBytes).fill(number + 1));
  }
  await closeAll(context);
}

/** @param members - in the order of `ROLES` */
async function playRound(
  { simulation, operations }: CollectionsRunContext,
  members: readonly Member[],
  round: Round,
  value: Uint8Array,
): Promise<void> {
  const [busy, writer] = [round.busy, round.writer].map((role) => members[ROLES.indexOf(role)]) as [Member, Member];
  const keys = Array.from({ length: round.burstBytes / round.valueBytes }, (_, key) => key);
  const what = `the ${round.writer} writes ${keys.length} values of ${value.length} bytes, and the ${round.busy} runs tasks of ${round.taskMs} ms`;
  simulation.trace.add("sim", what);
  let isOver = false;
  const tasks = members.map((member) => {
    const taskMs = member === busy ? round.taskMs : round.requestMs;
    return taskMs === undefined ? 0 : keepBusy(simulation, member.node, taskMs, () => isOver);
  });
  await simulation.sleep(round.leadInMs);
  // The writer's application can only call between two of its tasks.
  await new Promise<void>((resolve) => writer.node.machine.env.after(0, resolve));
  const ends = await Promise.allSettled(keys.map((key) => writer.group.collection(Values).set(key, value)));
  isOver = true;
  for (const heldEvents of await Promise.all(tasks)) if (heldEvents > 0) simulation.faults.count("pause");
  const errors: unknown[] = ends.flatMap((end) => (end.status === "rejected" ? [end.reason] : []));
  operations.ok += keys.length - errors.length;
  if (errors.length > 0) {
    const codes = new Set(errors.map((error) => (MosaikError.is(error) ? error.code : String(error))));
    throw new RunViolation("burst-succeeds", `${what}: ${errors.length} failed with ${[...codes].join(" or ")}`);
  }
  for (const { node, group } of members) {
    await group.sync();
    const lost = keys.find((key) => group.collection(Values).get(key)?.[0] !== value[0]);
    if (lost !== undefined) throw new RunViolation("burst-succeeds", `${what}: ${node.name} lacks key ${lost}`);
  }
}
