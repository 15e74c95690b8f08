import type { CollectionGroup } from "../../../../src/index.ts";
import type { SimulatedNode, Simulation } from "../../../../src/sim/simulation.ts";
import type { IncarnationId } from "../../../../src/storage/index.ts";
import { RunViolation } from "../../invariants/index.ts";
import { failIfEnded } from "../collections/setup.ts";
import { comes } from "../nodes/operators.ts";
import { drawZone } from "../zones.ts";
import { type Image, type Images, probeOf } from "./images.ts";
import { EXPECT, type FleetPlan } from "./plan.ts";

const READY_MS = 60_000;
/** The group that the pods have from the start, and the only one that their readiness probe names. */
export const PROBED = "shop";

export interface Pod {
  readonly node: SimulatedNode;
  readonly zone: string | undefined;
  readonly groups: readonly CollectionGroup[];
  /** Requests `/readyz`. @returns why the pod is not ready, or undefined if it is */
  readonly probe: () => string | undefined;
}

export function groupOf({ node, groups }: Pod, name: string): CollectionGroup {
  const group = groups.find((one) => one.name === name);
  if (group === undefined) throw new Error(`${node.name} has not joined ${name}`);
  return group;
}

/** The processes of a StatefulSet. A pod keeps its address and its volume. */
export class Pods {
  /** The groups that a process joins when it starts. */
  readonly groupNames = [PROBED];
  readonly images: Images;
  readonly #simulation: Simulation;
  readonly #plan: FleetPlan;
  /** A pod stays in the zone of its volume. */
  readonly #zones = new Map<string, string | undefined>();
  readonly #running = new Map<number, Pod>();
  /** The pods that the DNS name lists, ready or not. That includes those on a host that has lost its power. */
  readonly #listed = new Set<string>();

  constructor(simulation: Simulation, plan: FleetPlan, images: Images) {
    this.images = images;
    this.#simulation = simulation;
    this.#plan = plan;
    simulation.dns.name("web", () => [...this.#listed].map((address) => address.replace(/:\d+$/, "")));
  }

  get running(): readonly Pod[] {
    return [...this.#running.values()];
  }

  /** The pods to which a load balancer sends requests. */
  get ready(): readonly Pod[] {
    return this.running.filter(({ node, probe }) => !node.isPaused && probe() === undefined);
  }

  get(ordinal: number): Pod {
    const pod = this.#running.get(ordinal);
    if (pod === undefined) throw new Error(`web-${ordinal} is not running`);
    return pod;
  }

  storeOf(pod: Pod, name: string) {
    return this.#simulation.invariants.presentOf(pod.node.peerId, groupOf(pod, name).id);
  }

  incarnationOf(pod: Pod, name: string): IncarnationId | undefined {
    return this.storeOf(pod, name)?.incarnation;
  }

  /** @param wanted - default: any image */
  async start(ordinals: readonly number[], wanted?: Image): Promise<void> {
    const simulation = this.#simulation;
    const { isDurable, hasOrdinals, zoneCount } = this.#plan;
    const bootstrap = this.#plan.bootstrap === "name" ? "web:7000" : await this.#startBeacon();
    for (const ordinal of ordinals) {
      const name = `web-${ordinal}`;
      const known = simulation.nodes.find((node) => node.name === name);
      this.#listed.add(known?.address ?? simulation.addressOf(simulation.nodes.length));
      const image = wanted ?? this.images.draw();
      simulation.trace.add(name, `runs ${image.version}`);
      simulation.creatorOf = () => image.createNode;
      if (known === undefined) this.#zones.set(name, drawZone(simulation.random.fork(`zone of ${name}`), zoneCount));
      const zone = this.#zones.get(name);
      simulation.optionsAtStart = (node) => (node.name === name && zone !== undefined ? { zone } : {});
      await known?.restart({ keepDisk: isDurable });
      const node = known ?? (await simulation.addNode(name, { nodeName: name, bootstrap }, { isDurable }));
      const options = { expect: EXPECT, ...(hasOrdinals && { formation: ordinal }) };
      const groups = this.groupNames.map((group) => node.network.collections.join(group, options));
      for (const group of groups) failIfEnded({ simulation }, { node, life: node.machine.life, group });
      const probe = probeOf(image, node.network, `/readyz?group=${PROBED}`);
      this.#running.set(ordinal, { node, zone, groups, probe });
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

  /** Waits until all running pods are ready, and online in one incarnation of each of these groups. @throws RunViolation */
  async untilReady(what: string, names: readonly string[] = this.groupNames): Promise<void> {
    const isOne = (name: string): boolean =>
      this.running.every((pod) => groupOf(pod, name).state === "online") &&
      new Set(this.running.map((pod) => this.incarnationOf(pod, name))).size === 1;
    const areReady = (): boolean => names.every(isOne) && this.ready.length === this.#running.size;
    if (await comes({ simulation: this.#simulation }, READY_MS, areReady, 200)) return;
    const states = this.running.map(
      ({ node, probe }) => `${node.name}: ${probe() ?? "ready"}: ${JSON.stringify(node.network.status().problems)}`,
    );
    throw new RunViolation(
      "fleet-returns",
      `not all pods are ready ${READY_MS} ms after ${what}\n${states.join("\n")}`,
    );
  }

  /** Waits until the pods that did not return have lost their votes. @throws RunViolation */
  async untilOnlyRunningVote(): Promise<void> {
    const isRunning = (id: string): boolean => this.running.some(({ node }) => node.peerId === id);
    const haveLostVotes = (): boolean =>
      this.running
        .flatMap(({ groups }) => groups)
        .every(({ members }) => members.every(({ id, role }) => role !== "voter" || isRunning(id)));
    if (await comes({ simulation: this.#simulation }, READY_MS, haveLostVotes, 200)) return;
    throw new RunViolation("fleet-returns", `stopped pods still vote after ${READY_MS} ms`);
  }

  async #startBeacon(): Promise<string> {
    return (await this.#simulation.addNode("beacon", { bootstrap: [] })).address;
  }
}
