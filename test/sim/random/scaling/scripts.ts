import { checkNothingLeft, RECOVERY_MS, restartInTurn } from "./scaling.ts";
import type { ScalingStage } from "./stage.ts";

/** Scripts join, write and exit. Two minutes later, the servers must survive a rolling restart. */
export async function shortLived(stage: ScalingStage): Promise<void> {
  const { simulation, random } = stage;
  for (let rounds = random.between(1, 2); rounds > 0; rounds--) await runScripts(stage, true);
  await simulation.sleep(RECOVERY_MS);
  await restartInTurn(stage);
  checkNothingLeft(stage);
}

/** Runs one to three scripts concurrently. A script exits without `close` only if a quorum survives. */
export async function runScripts(
  { simulation, random, fleet, load }: ScalingStage,
  mayHaveDisks: boolean,
): Promise<void> {
  const run = async (): Promise<void> => {
    const script = await fleet.addScript(mayHaveDisks && random.chance(1, 2));
    if (random.chance(7, 8)) await load.write(script, "in a script");
    await simulation.sleep(random.pick([1, random.between(500, 2_000), random.between(2_000, 10_000)]));
    if (random.chance(1, 2) && fleet.canSpare(script)) fleet.kill(script, false);
    else await fleet.close(script);
    simulation.faults.count("short-lived");
  };
  const scripts: Promise<void>[] = [];
  for (let count = random.between(1, 3); count > 0; count--) {
    scripts.push(run().catch((error: unknown) => simulation.world.fail(error)));
    await simulation.sleep(random.between(10, 300));
  }
  await Promise.all(scripts);
}
