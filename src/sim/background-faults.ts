import { badOption } from "../env/index.ts";
import type { SimulatedNode, Simulation } from "./simulation.ts";

/**
 * Faults that are injected automatically while a scenario runs. Each crash, pause and disk error hits one node at a
 * random moment in the first ten virtual seconds.
 */
export type Faults = {
  /** The probability that a packet is lost. Nodes use TCP, so a loss only delays the data. */
  readonly loss?: number | undefined;
  /** The probability that a packet is duplicated. Over TCP, that only changes how the data is split on arrival. */
  readonly duplication?: number | undefined;
  /** The shortest and the longest delay of each piece of data. Default 0.1 to 1.5 ms. */
  readonly delayMs?: readonly [number, number] | undefined;
  /** How many times a node crashes. It is restarted within two seconds. */
  readonly crashes?: number | undefined;
  /** How many times a node is paused, for up to three seconds. */
  readonly pauses?: number | undefined;
  /** How many times a disk fails. The node is restarted within two seconds. */
  readonly diskErrors?: number | undefined;
};

const MILLION = 1_000_000;
const RETRANSMISSION = { fromUs: 200_000, toUs: 300_000 };
const WITHIN_MS = 10_000;
const everywhere = (): boolean => true;

/** @throws `bad-option` that names the field */
export function checkFaults(faults: Faults): void {
  for (const name of ["loss", "duplication"] as const) {
    const share = faults[name] ?? 0;
    if (!(share >= 0 && share < 1))
      throw badOption(`faults.${name}`, `must be at least 0 and less than 1, got ${String(share)}`);
  }
  for (const name of ["crashes", "pauses", "diskErrors"] as const) {
    const times = faults[name] ?? 0;
    if (!Number.isSafeInteger(times) || times < 0)
      throw badOption(`faults.${name}`, `must be a non-negative integer, got ${String(times)}`);
  }
  const [fromMs, toMs] = faults.delayMs ?? [0, 0];
  if (![fromMs, toMs].every(Number.isSafeInteger) || fromMs < 0 || fromMs > toMs) {
    throw badOption("faults.delayMs", "must be [min, max], two non-negative integers with min <= max");
  }
}

/** Starts the faults. Call it inside the virtual world. */
export function beginFaults(simulation: Simulation, faults: Faults): void {
  const { networkFaults } = simulation;
  const { loss = 0, duplication = 0, crashes = 0, pauses = 0, diskErrors = 0 } = faults;
  if (loss > 0) {
    networkFaults.begin({
      kind: "delay",
      concerns: everywhere,
      delay: RETRANSMISSION,
      perMillion: Math.ceil(loss * MILLION),
    });
  }
  if (duplication > 0) {
    networkFaults.begin({
      kind: "recut",
      concerns: everywhere,
      isCutting: true,
      perMillion: Math.ceil(duplication * MILLION),
    });
  }
  const plans = [
    ...Array.from({ length: crashes }, () => crash),
    ...Array.from({ length: pauses }, () => pause),
    ...Array.from({ length: diskErrors }, () => failDisk),
  ];
  for (const plan of plans) void strike(simulation, plan);
}

type InjectFault = (simulation: Simulation, node: SimulatedNode) => Promise<void>;

async function strike(simulation: Simulation, plan: InjectFault): Promise<void> {
  await simulation.sleep(simulation.random.below(WITHIN_MS));
  const up = simulation.nodes.filter(({ isUp, isPaused }) => isUp && !isPaused);
  if (up.length === 0) return;
  await plan(simulation, simulation.random.pick(up));
}

async function crash(simulation: Simulation, node: SimulatedNode): Promise<void> {
  node.crash({ silent: simulation.random.chance(1, 2) });
  await simulation.sleep(simulation.random.between(10, 2_000));
  // The scenario may have restarted the node already.
  if (!node.isUp) await node.restart();
}

async function pause(simulation: Simulation, node: SimulatedNode): Promise<void> {
  node.pause();
  await simulation.sleep(simulation.random.between(10, 3_000));
  node.resume();
}

async function failDisk(simulation: Simulation, node: SimulatedNode): Promise<void> {
  const { life } = node.machine;
  simulation.timeline?.mark(node.name, "its disk starts to fail");
  node.disk.failAfter(simulation.random.below(5));
  await simulation.sleep(simulation.random.between(100, 2_000));
  if (node.machine.life === life) await crash(simulation, node);
}
