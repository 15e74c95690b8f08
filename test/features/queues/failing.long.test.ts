// The members of a group report a queue whose attempts all fail.
import { deepEqual } from "node:assert/strict";
import { defineQueue, Rejection } from "../../../src/index.ts";
import { type Nodes, scenario } from "../../support/groups/nodes.ts";
import { expectProblem, expectResolved } from "../../support/groups/problem-kit.ts";
import { observer, times, voter } from "./setup.ts";

const SEEDS = [1];
const Charges = defineQueue<string>("charges");
const RETRIES = { attempts: 100, backoffMs: 30_000 };

function fail(): never {
  throw new Error("401 for card 4242");
}

const warningsAbout = (nodes: Nodes, code: string) =>
  nodes.log.filter(({ level, fields }) => level === "warn" && fields["problem"] === code);

for (const ending of ["a success", "a pause", "deleting its jobs"] as const) {
  scenario(
    `a queue whose attempts all fail is reported by a member without a worker, until ${ending}`,
    async (nodes) => {
      const queue = (await voter(nodes, "ada")).collection(Charges);
      let isDown = true;
      (await observer(nodes, "bob")).collection(Charges).work(() => void (isDown && fail()));
      await nodes.sleep(1_000);
      const backoffMs = ending === "deleting its jobs" ? 3_600_000 : RETRIES.backoffMs;
      for (let count = 0; count < 5; count++) await queue.add("v", { ...RETRIES, backoffMs });
      await nodes.sleep(290_000);
      deepEqual(warningsAbout(nodes, "queue-failing"), []);
      await expectProblem(nodes, "ada", "queue-failing", /^(?!.*4242).*queue `charges` of group `shop`.*workers' logs/);
      if (ending === "a success") isDown = false;
      else await (ending === "a pause" ? queue.pause() : queue.clear());
      await expectResolved(nodes, "ada", "queue-failing", 35_000);
    },
    SEEDS,
  );
}

scenario(
  "rejections, a burst of failures that is over, and a bad job among good ones are not reported",
  async (nodes) => {
    const shop = await voter(nodes, "ada");
    const [rejecting, burst, mixed] = ["rejecting", "burst", "mixed"].map((name) =>
      shop.collection(defineQueue<string>(name)),
    );
    rejecting?.work(() => Promise.reject(new Rejection("declined")));
    burst?.work(fail, { attempts: 1 });
    mixed?.work(({ value }) => void (value === "bad" && fail()));
    await burst?.addMany(times(10, () => ({ value: "v" })));
    await mixed?.add("bad", RETRIES);
    for (let minute = 0; minute < 8; minute++) {
      await Promise.all([rejecting?.add("v"), mixed?.add("good")]);
      await nodes.sleep(60_000);
    }
    deepEqual(warningsAbout(nodes, "queue-failing"), []);
  },
  SEEDS,
);
