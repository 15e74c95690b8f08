import { WORLD_EPISODES } from "../nodes/episodes.ts";
import type { EpisodeContext } from "../nodes/scene.ts";
import type { Member } from "./member.ts";
import { type Fault, JUMP_MS_MAX, SHORT_LIFE_MS_MAX } from "./plan.ts";
import type { AccessStage } from "./stage.ts";

const EPISODES_AT_ONCE = 2;

/** The faults of wires and machines, which go on while the operator acts. */
export class Storm {
  readonly #stage: AccessStage;
  readonly #members: readonly Member[];
  readonly #victims = new Set<Member>();
  #isOver = false;

  constructor(stage: AccessStage, members: readonly Member[]) {
    this.#stage = stage;
    this.#members = members;
  }

  /** Resolves after `end`, once the last fault is over. */
  async run(): Promise<void> {
    const { simulation, plan, random } = this.#stage;
    const running = new Set<Promise<void>>();
    while (!this.#isOver && plan.faults.length > 0) {
      if (running.size < EPISODES_AT_ONCE) {
        const ending = this.#suffer(random.pick(plan.faults)).finally(() => running.delete(ending));
        running.add(ending);
      }
      await simulation.sleep(random.between(200, 5_000));
    }
    await Promise.all(running);
  }

  end(): void {
    this.#isOver = true;
  }

  async #suffer(fault: Fault): Promise<void> {
    const { simulation, random } = this.#stage;
    if (fault !== "crash" && fault !== "pause" && fault !== "clock-jump") {
      // Faults of wires take no victim.
      const [nobody, nothing] = [() => undefined, () => {}];
      const scene = { simulation, random, victim: nobody, mortal: nobody };
      const context: EpisodeContext = { ...scene, release: nothing, onDied: nothing, onRestarted: nothing };
      return WORLD_EPISODES[fault]?.(context);
    }
    const free = this.#members.filter((member) => member.isUp && !this.#victims.has(member));
    if (free.length === 0) return;
    const member = random.pick(free);
    this.#victims.add(member);
    if (fault === "crash") await this.#crash(member);
    else if (fault === "pause") await this.#pause(member);
    else await this.#jump(member);
    this.#victims.delete(member);
  }

  async #crash(member: Member): Promise<void> {
    const { simulation, random } = this.#stage;
    member.node.crash({ silent: random.chance(1, 2) });
    await simulation.sleep(random.pick([random.between(1, 50), random.between(100, 4_000)]));
    await member.start();
    simulation.faults.count("restart");
  }

  /** One pause in ten outlasts short tickets and their grace. */
  async #pause({ node }: Member): Promise<void> {
    const { simulation, random, model } = this.#stage;
    const pauseMs = random.chance(1, 10) ? SHORT_LIFE_MS_MAX + 35_000 : random.between(20, 5_000);
    const before = node.machine.heldEvents;
    node.pause();
    await simulation.sleep(pauseMs);
    model.onTimeSkipped(node, pauseMs);
    node.resume();
    simulation.faults.count("pause", node.machine.heldEvents - before);
  }

  /** The clock is wrong for a while, and then somebody sets it. */
  async #jump({ node }: Member): Promise<void> {
    const { simulation, random, model } = this.#stage;
    const byMs = random.between(-JUMP_MS_MAX, JUMP_MS_MAX);
    const before = node.machine.wallReads;
    for (const [ms, lastsMs] of [
      [byMs, random.between(500, 8_000)],
      [-byMs, 1],
    ] as const) {
      simulation.trace.add(node.name, `wall clock jumps by ${ms} ms`);
      model.onTimeSkipped(node, Math.max(0, ms));
      node.machine.jumpWallClock(ms);
      await simulation.sleep(lastsMs);
    }
    simulation.faults.count("clock-jump", node.machine.wallReads - before);
  }
}
