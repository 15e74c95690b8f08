import { after, before, test } from "node:test";
import { AbusedGroup, megabytes } from "./abused-group.ts";
import { ATTACKS } from "./attacks.ts";

// A group of three runs in a separate process. It is attacked while an honest client executes commands. `npm run
// abuse` prints the same measurements.

let siege: AbusedGroup;
before(async () => {
  siege = await AbusedGroup.begin();
});
after(() => siege.end());

for (const attack of ATTACKS) {
  test(attack.title, { timeout: 60_000 }, async (t) => {
    const { commands, p99Ms, rssGrowthBytes, notes } = await siege.runAttack(attack);
    for (const note of notes) t.diagnostic(note);
    t.diagnostic(`${commands} commands, p99 ${p99Ms.toFixed(1)} ms, ${megabytes(rssGrowthBytes)} more`);
  });
}
