// What a trouble is, and what it can act on.
import type { SimApp } from "../../../../src/sim/index.ts";
import type { Director } from "../../../../src/sim/simulate.ts";
import type { App, Deployment } from "./application.ts";
import type { Draws, Range } from "./draws.ts";
import type { Lanes } from "./lanes.ts";
import type { Hit } from "./probe.ts";

export type Member = SimApp<Lanes>;

export interface Scene {
  readonly sim: Director;
  readonly deployment: Deployment;
  readonly draws: Draws;
  readonly all: readonly Member[];
  /** The member at which the trouble happens. */
  readonly member: Member;
  readonly others: readonly Member[];
  readonly lengthMs: number;
  /** Resolves when the trouble should end. */
  readonly end: Promise<void>;
  readonly isOver: () => boolean;
}

/** Causes a trouble, and resolves once it has removed it. */
export type Act = (scene: Scene) => Promise<unknown>;

export interface Trouble {
  /** `last` is the member that differs in most layouts. */
  readonly at: "leader" | "follower" | "last";
  /** Set if the work of that member is expected to suffer. */
  readonly hit?: Hit | undefined;
  readonly lengthsMs: readonly Range[];
  readonly act: Act;
}

export function together(...acts: readonly Act[]): Act {
  return (scene) => Promise.all(acts.map((act) => act(scene)));
}

/** Makes a call of the lane `trouble` on the scene's member. @returns whether it succeeded */
export async function call(
  { member, deployment: { probe } }: Scene,
  id: string,
  work: (app: App) => unknown,
): Promise<boolean> {
  probe.expect("trouble", id);
  try {
    await member.run(({ app }) => work(app));
    probe.end("trouble", id);
    return true;
  } catch (error) {
    probe.fail("trouble", id, error);
    return false;
  }
}

/** Starts `count` calls at the same time. The run waits for them only at its end. */
export function burst(scene: Scene, name: string, count: number, work: (app: App, id: string) => unknown): void {
  for (const id of idsOf(count)) void call(scene, `${name}/${id}`, (app) => work(app, id));
}

/** Starts a call every `everyMs`, until the trouble ends. */
export async function repeat(scene: Scene, name: string, everyMs: number, work: (app: App) => unknown): Promise<void> {
  for (let count = 0; !scene.isOver(); await scene.sim.sleep(everyMs)) void call(scene, `${name}/${count++}`, work);
}

export function idsOf(count: number): string[] {
  return Array.from({ length: count }, (_, index) => String(index));
}
