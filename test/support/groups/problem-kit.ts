import { match } from "node:assert/strict";
import type { ProblemCode } from "../../../src/env/index.ts";
import type { Nodes } from "./nodes.ts";

const messagesOf = (nodes: Nodes, node: string, code: ProblemCode): readonly string[] =>
  nodes
    .network(node)
    .status()
    .problems.filter((problem) => problem.code === code)
    .map(({ message }) => message);

/** Waits until this node reports a problem with this code. Checks its message, which says what is wrong and what to do. */
export async function told(nodes: Nodes, node: string, code: ProblemCode, sentence: RegExp): Promise<void> {
  const isTold = (): boolean => messagesOf(nodes, node, code).length > 0;
  await nodes.within(90_000, nodes.until(isTold), `problem ${code} of ${node}`);
  match(messagesOf(nodes, node, code).join("\n"), sentence);
}

/** Waits until this node no longer reports such a problem. */
export async function over(nodes: Nodes, node: string, code: ProblemCode, withinMs = 20_000): Promise<void> {
  const isOver = (): boolean => messagesOf(nodes, node, code).length === 0;
  await nodes.within(withinMs, nodes.until(isOver), `the end of problem ${code} of ${node}`);
}
