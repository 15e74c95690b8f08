import type { SimulatedNode } from "../../../../src/sim/simulation.ts";
import { RunViolation } from "../../invariants/index.ts";
import type { Builds } from "./builds.ts";
import type { LastActs } from "./scene.ts";
import { WORKLOAD_GROUP, type WorkloadGroup } from "./workload.ts";

const FIND_MS = 60_000;
const MEND_MS = 60_000;

/** The node on which the command has another effect. With `isReported` the result of the command shows the difference, otherwise only the state does. */
interface Drift {
  readonly node: SimulatedNode;
  readonly isReported: boolean;
}

/** A part of what `network.inspect()` returns. */
interface Inspected {
  readonly name: string;
  readonly snapshots: { readonly isPending?: boolean };
}

/**
 * In some runs a command has another effect on one member, like a command that reads its process's environment. All members are well, so the others
 * are a majority. A member must then report that replicas differ, and the minority must take the state of the majority.
 */
export async function driftApart(acts: LastActs, builds: Builds): Promise<void> {
  const { simulation, plan, cast } = acts;
  const random = simulation.random.fork("drift");
  if (plan.style === "rivals" || !random.chance(1, 4)) return;
  const node = cast.victim();
  if (node === undefined) return;
  // With two voters neither of them is a minority. A third one gets no vote while its disk is full.
  const voters = cast.groupOf(node).members.filter(({ role }) => role === "voter");
  if (voters.length > 2) await play(acts, builds, { node, isReported: random.chance(1, 2) });
  cast.release(node);
}

async function play(acts: LastActs, builds: Builds, { node, isReported }: Drift): Promise<void> {
  const { simulation, cast, expect } = acts;
  const { faults, trace } = simulation;
  const group = cast.groupOf(node);
  const before = faults.get("drift");
  trace.add(node.name, "drifts");
  // This stays for the rest of the run: a leader may report the difference after all replicas are equal again.
  simulation.mayDiffer = true;
  const end = builds.drift(node);
  const { position } = await group.execute({ note: isReported }, { timeoutMs: 10_000 });
  await expect("the one that drifts applies its command", () => group.position >= position);
  end();
  // When another command throws, the state is built again from the log. The difference may then be gone before anybody saw it.
  const isFound = async (): Promise<boolean> => faults.get("drift") > before || (await areEqual(acts));
  await simulation.until(isFound, FIND_MS).catch(() => {
    throw new RunViolation("replicas-differ", `nobody says that ${node.name} has another state than the others`);
  });
  // A member that dies before it has stored the state of the majority comes back with its former state, until the states are compared again.
  // Busy nodes keep starting new snapshots, so there may be no moment at which none has one pending.
  const unsaved = new Set(simulation.nodes);
  const isMended = async (): Promise<boolean> => {
    const isEqual = await areEqual(acts);
    for (const one of simulation.nodes) {
      if (!isEqual) unsaved.add(one);
      else if (!hasSnapshotPending(one)) unsaved.delete(one);
    }
    return unsaved.size === 0;
  };
  const fail = (): never => {
    throw new RunViolation("replicas-differ", `the replicas are not equal again after ${node.name} drifted`);
  };
  await simulation.until(() => areEqual(acts), MEND_MS).catch(fail);
  // A snapshot of the wrong state at the log's last index can be replaced only at the next entry.
  if (simulation.nodes.some(hasSnapshotPending)) await group.execute({ note: false }, { timeoutMs: 10_000 });
  await simulation.until(isMended, MEND_MS).catch(fail);
  await expect("who differed is online again", () => cast.isOnline(node));
}

function hasSnapshotPending({ network }: SimulatedNode): boolean {
  const groups = network.inspect().groups as readonly Inspected[];
  return groups.some(({ name, snapshots }) => name === WORKLOAD_GROUP && snapshots.isPending === true);
}

/** True if all members have applied the command, with the same effect. */
async function areEqual({ simulation, cast }: LastActs): Promise<boolean> {
  const notes = await Promise.all(simulation.nodes.map((node) => preconditionsOf(cast.groupOf(node))));
  return notes[0] !== 0 && notes.every((count) => count === notes[0]);
}

async function preconditionsOf(group: WorkloadGroup): Promise<number> {
  return (await group.query("all", { consistency: "weak" })).result.notes ?? 0;
}
