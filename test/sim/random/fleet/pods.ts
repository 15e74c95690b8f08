import type { CollectionGroup } from "../../../../src/index.ts";
import type { SimulatedNode, Simulation } from "../../../../src/sim/simulation.ts";
import type { IncarnationId } from "../../../../src/storage/index.ts";
import { RunViolation } from "../../invariants/index.ts";
import { failIfEnded } from "../collections/setup.ts";
import { comes } from "../nodes/operators.ts";
import { EXPECT, type FleetPlan } from "./plan.ts";

const READY_MS = 60_000;

export interface Pod {
  readonly node: SimulatedNode;
  readonly group: CollectionGroup;
}

/** The processes of a StatefulSet. A pod keeps its address and its volume. */
export class Pods {
  readonly #simulation: Simulation;
  readonly #plan: FleetPlan;
  readonly #running = new Map<number, Pod>();
  /** The pods that the DNS name lists, ready or not. That includes those on a host that has lost its power. */
  readonly #listed = new Set<string>();

  constructor(simulation: Simulation, plan: FleetPlan) {
    this.#simulation = simulation;
    this.#plan = plan;
    simulation.dns.name("web", () => [...this.#listed].map((address) => address.replace(/:\d+$/, "")));
  }

  get running(): readonly Pod[] {
    return [...this.#running.values()];
  }

  /** The pods to which a load balancer sends requests. */
  get ready(): readonly Pod[] {
    return this.running.filter(({ node }) => !node.isPaused && node.network.status().ready);
  }

  get(ordinal: number): Pod {
    const pod = this.#running.get(ordinal);
    if (pod === undefined) throw new Error(`web-${ordinal} is not running`);
    return pod;
  }

  storeOf({ node, group }: Pod) {
    return this.#simulation.invariants.presentOf(node.peerId, group.id);
  }

  incarnationOf(pod: Pod): IncarnationId | undefined {
    return this.storeOf(pod)?.incarnation;
  }

  async start(ordinals: readonly number[]): Promise<void> {
    const simulation = this.#simulation;
    const { isDurable, hasOrdinals } = this.#plan;
    const bootstrap = this.#plan.bootstrap === "name" ? "web:7000" : await this.#startBeacon();
    for (const ordinal of ordinals) {
      const name = `web-${ordinal}`;
      const known = simulation.nodes.find((node) => node.name === name);
      this.#listed.add(known?.address ?? simulation.addressOf(simulation.nodes.length));
      await known?.restart({ keepDisk: isDurable });
      const node = known ?? (await simulation.addNode(name, { nodeName: name, bootstrap }, { isDurable }));
      const group = node.network.collections.join("shop", {
        expect: EXPECT,
        ...(hasOrdinals && { formation: ordinal }),
      });
      failIfEnded({ simulation }, { node, life: node.machine.life, group });
      this.#running.set(ordinal, { node, group });
    }
  }

  /** Does what a process does on SIGTERM. */
  async stop(ordinal: number): Promise<void> {
    const { node } = this.get(ordinal);
    this.#running.delete(ordinal);
    await node.close();
    node.exit();
    this.#listed.delete(node.address);
  }

  cutPower(ordinal: number): void {
    this.get(ordinal).node.crash({ silent: true });
    this.#running.delete(ordinal);
  }

  /** Waits until all running pods are ready, in one incarnation. @throws RunViolation */
  async untilReady(what: string): Promise<void> {
    const isOne = (): boolean => new Set(this.running.map((pod) => this.incarnationOf(pod))).size === 1;
    const areReady = (): boolean => isOne() && this.ready.length === this.#running.size;
    if (await comes({ simulation: this.#simulation }, READY_MS, areReady, 200)) return;
    const states = this.running.map(({ node }) => `${node.name}: ${JSON.stringify(node.network.status().problems)}`);
    throw new RunViolation(
      "fleet-returns",
      `not all pods are ready ${READY_MS} ms after ${what}\n${states.join("\n")}`,
    );
  }

  /** Waits until the pods that did not return have lost their votes. @throws RunViolation */
  async untilOnlyRunningVote(): Promise<void> {
    const isRunning = (id: string): boolean => this.running.some(({ node }) => node.peerId === id);
    const haveLostVotes = (): boolean =>
      this.running.every(({ group }) => group.members.every(({ id, role }) => role !== "voter" || isRunning(id)));
    if (await comes({ simulation: this.#simulation }, READY_MS, haveLostVotes, 200)) return;
    throw new RunViolation("fleet-returns", `stopped pods still vote after ${READY_MS} ms`);
  }

  async #startBeacon(): Promise<string> {
    return (await this.#simulation.addNode("beacon", { bootstrap: [] })).address;
  }
}
