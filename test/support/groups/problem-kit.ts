/** Checks the problems that a simulated node reports. A lint rule requires a call of both functions for every problem code. */
import { match } from "node:assert/strict";
import type { ProblemCode } from "../../../src/env/index.ts";
import type { Sim, SimNode } from "../../../src/sim/index.ts";
import type { Nodes } from "./nodes.ts";

/** The nodes of a `scenario`, or a cluster that runs in `simulate`. */
type Cluster = Nodes | { readonly sim: Sim };
type NodeOf<C extends Cluster> = C extends Nodes ? string : SimNode;

function messagesOf(cluster: Cluster, node: string | SimNode, code: ProblemCode): readonly string[] {
  const network = typeof node === "string" ? (cluster as Nodes).network(node) : node.network;
  const problems = network.status().problems.filter((problem) => problem.code === code);
  return problems.map(({ message }) => message);
}

/** Waits until this node reports a problem with this code. Checks its message, which says what is wrong and what to do. */
export async function expectProblem<C extends Cluster>(
  cluster: C,
  node: NodeOf<C>,
  code: ProblemCode,
  message: RegExp,
): Promise<void> {
  const isReported = (): boolean => messagesOf(cluster, node, code).length > 0;
  if ("sim" in cluster) await cluster.sim.until(isReported, { withinMs: 10_000 });
  else await cluster.within(90_000, cluster.until(isReported), `problem ${code} of ${node}`);
  match(messagesOf(cluster, node, code).join("\n"), message);
}

/** Waits until this node no longer reports a problem with this code. */
export async function expectResolved<C extends Cluster>(
  cluster: C,
  node: NodeOf<C>,
  code: ProblemCode,
  withinMs?: number,
): Promise<void> {
  const isResolved = (): boolean => messagesOf(cluster, node, code).length === 0;
  if ("sim" in cluster) await cluster.sim.until(isResolved, { withinMs: withinMs ?? 30_000 });
  else await cluster.within(withinMs ?? 20_000, cluster.until(isResolved), `the end of problem ${code} of ${node}`);
}
