import type { Simulation } from "../../../../../src/sim/simulation.ts";
import { expectService } from "../../bare-majority.ts";
import type { CollectionsRunContext } from "../../collections/client.ts";
import { closeAll } from "../../collections/setup.ts";
import { Cluster } from "./cluster.ts";
import { Outage } from "./outage.ts";
import { drawQuorumLossPlan } from "./plan.ts";

/** Takes three to five members through one or two losses of their quorum. Unlike a `HistoryRun`, it may have a split brain, so it uses no locks. */
export class QuorumLossRun {
  readonly context: CollectionsRunContext;
  readonly #cluster: Cluster;
  #outage: Outage | undefined;

  constructor(simulation: Simulation) {
    this.#cluster = new Cluster(simulation, drawQuorumLossPlan(simulation.random.fork("quorum-loss-plan")));
    this.context = this.#cluster.context;
    simulation.onEvent = () => {
      for (const member of this.#cluster.members) {
        member.sample();
        this.#outage?.promises.observe(member);
      }
    };
  }

  async play(): Promise<void> {
    const cluster = this.#cluster;
    const { simulation, plan, members } = cluster;
    const random = simulation.random.fork("quorum-loss");
    simulation.trace.add("sim", `plan: ${JSON.stringify(plan)}`);
    await cluster.start();
    await cluster.expect("the group forms", () => cluster.isWhole);
    for (let loss = 0; loss < plan.losses; loss++) {
      await simulation.sleep(random.between(1_000, 3_000));
      await cluster.expect("the group is whole", () => cluster.isWhole);
      this.#outage = new Outage(cluster, random);
      await this.#outage.play();
    }
    random.pick(members).node.crash({ silent: random.chance(1, 2) });
    const running = members.filter(({ isUp }) => isUp);
    await expectService(simulation, running, ({ group }) => group.query("ids"));
    this.context.isOver = true;
    await cluster.checkJournals();
    await closeAll(this.context);
  }
}
