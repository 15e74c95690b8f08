// A member whose state machine has halted can send no command of `onEnd`, so it must leave the reports to the others.
import { ok } from "node:assert/strict";
import { it } from "node:test";
import * as mosaik from "../../../../src/index.ts";
import { asStorySim } from "../../../sim/stories/story-sim.ts";
import { SEEDS } from "../../../support/seeds.ts";
import { simulate } from "../../../support/simulate.ts";

const Mails = mosaik.defineQueue<number>("mails");

function shopOf(isRolledBack: boolean) {
  return mosaik.defineMachine("shop", {
    emits: [Mails],
    state: () => ({ mailed: new Set<number>() }),
    commands: {
      mail: (_, id: number, context) => void mosaik.emit(context, Mails, id),
      mailed: ({ mailed }, id: number) => void mailed.add(id),
      ...((isRolledBack ? {} : { remind: () => {} }) as { remind(): void }),
    },
    queries: { isMailed: ({ mailed }, id: number) => mailed.has(id) },
  });
}

it("a member that has halted after a rollback delays the end of no job", () =>
  simulate(
    async (sim) => {
      asStorySim(sim).simulation.expectedErrors = /this build does not define it/;
      let rolledBack: string | undefined;
      const { ada, cyd } = await sim.app(["ada", "bob", "cyd"], (network, name) => {
        const shop = network.groups.join("shop", { machine: shopOf(name === rolledBack), expect: 3 });
        const jobs = network.collections.join("jobs", { expect: 3 });
        mosaik.deliverJobs(shop, jobs, Mails, { onEnd: ({ value }) => ({ mailed: value }) });
        jobs.collection(Mails).work(() => {});
        return shop;
      });
      await ada.run((shop) => shop.execute("remind"));
      rolledBack = "cyd";
      await cyd.restart();
      await sim.until(() => cyd.network.status().problems.some(({ code }) => code === "ended"), { withinMs: 30_000 });
      await sim.sleep(10_000);
      for (let id = 0; id < 20; id++) {
        await ada.run((shop) => shop.execute({ mail: id }));
        await sim.sleep(500);
        ok((await ada.run((shop) => shop.query({ isMailed: id }))).result, `the end of mail ${id} is late`);
      }
    },
    { seeds: SEEDS.length },
  ));
