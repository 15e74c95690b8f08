import { ok } from "node:assert/strict";
import {
  type Call,
  defineService,
  type ErrorCode,
  MosaikError,
  type NetworkOptions,
  type Outcome,
} from "../../../src/index.ts";
import type { ServiceRegistry } from "../../../src/services/index.ts";
import type { SimulatedNode, Simulation } from "../../../src/sim/simulation.ts";
import { underSeeds } from "../streams/scenario-kit.ts";

export { blocker } from "../../sim/random/services/blocker.ts";
export { underSeeds };

export const Work = defineService<unknown, unknown>("work");
/** The same service, for clients that may repeat its calls. */
export const Repeatable = defineService<unknown, unknown>("work", { idempotent: true });

const sharing = new WeakSet<Simulation>();

/** Runs a scenario twice: with one service for each node, whose links have dedicated connections, and with two, whose links are multiplexed. */
export async function onBothConnections(scenario: (sim: Simulation) => Promise<void>): Promise<void> {
  await underSeeds(scenario);
  await underSeeds((sim) => {
    sharing.add(sim);
    return scenario(sim);
  });
}

/** Call it for nodes that `nodes` has not started. */
export function serveSecondIfSharing(sim: Simulation, node: SimulatedNode): void {
  if (sharing.has(sim)) node.network.services.serve(defineService("second"), () => {});
}

/** Starts nodes that are tagged with their names. */
export async function nodes<const Names extends readonly string[]>(
  sim: Simulation,
  ...names: Names
): Promise<{ [Index in keyof Names]: SimulatedNode }> {
  const started: SimulatedNode[] = [];
  for (const name of names) started.push(await sim.addNode(name, { tags: name }));
  for (const node of started) serveSecondIfSharing(sim, node);
  return started as { [Index in keyof Names]: SimulatedNode };
}

export interface Held {
  readonly request: unknown;
  readonly call: Call;
  readonly reply: (value?: unknown) => void;
}

/** Serves `Work` with handlers that run until the test ends them. Returns the calls in the order in which they started. */
export function hold(node: SimulatedNode, options: Parameters<ServiceRegistry["serve"]>[2] = {}) {
  const held: Held[] = [];
  const handler = (request: unknown, call: Call) => new Promise((reply) => held.push({ request, call, reply }));
  return { held, server: node.network.services.serve(Work, handler, options) };
}

/** Serves `Work` with handlers that take this long, and reply with the node's name. */
export function serveName(node: SimulatedNode, ms: number, options: Parameters<ServiceRegistry["serve"]>[2] = {}) {
  const { services, clock } = node.network;
  const requests: unknown[] = [];
  const handler = async (request: unknown): Promise<string> => {
    requests.push(request);
    if (ms > 0) await clock.sleep(ms);
    return node.name;
  };
  return { requests, server: services.serve(Work, handler, options) };
}

/** Resolves with the error of a call, which must have this code and outcome. */
export async function failure<Code extends ErrorCode>(
  call: Promise<unknown>,
  code: Code,
  outcome: Outcome,
): Promise<MosaikError<Code>> {
  const error = await call.then(
    () => "a reply",
    (cause: unknown) => cause,
  );
  ok(
    MosaikError.is(error) && error.code === code && error.outcome === outcome,
    `expected ${code}, ${outcome}; got ${error}, ${(error as MosaikError).outcome}`,
  );
  return error as MosaikError<Code>;
}

export function statsOf(node: SimulatedNode, name = "work") {
  const stats = (node.network.services as ServiceRegistry).statsOfEach.get(name);
  ok(stats !== undefined);
  return stats;
}

/** A logger that keeps the fields of warnings. */
export function errorLog(): { readonly errors: object[]; readonly logger: NetworkOptions["logger"] } {
  const errors: object[] = [];
  const ignore = (): void => {};
  return {
    errors,
    logger: { debug: ignore, info: ignore, error: ignore, warn: (fields: object) => void errors.push(fields) },
  };
}

export function times<T>(count: number, make: (index: number) => T): T[] {
  return Array.from({ length: count }, (_, index) => make(index));
}

/** Limits the bandwidth of everything that a node sends. */
export function throttle(sim: Simulation, node: SimulatedNode, bytesPerSecond: number): void {
  const usual = sim.networkFaults.bytesPerSecond.bind(sim.networkFaults);
  sim.networkFaults.bytesPerSecond = (from, to) => (from === node.address ? bytesPerSecond : usual(from, to));
}
