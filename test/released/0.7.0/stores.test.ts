import { doesNotReject } from "node:assert/strict";
import { scenario } from "../../support/groups/nodes.ts";
import { recording } from "../recordings.ts";
import { restart, withoutFiles } from "../stored-nodes.ts";
import type { RecordedNode } from "./record.ts";
import { checkShop, openShop } from "./shop.ts";

const { log, snapshot } = recording<Record<"log" | "snapshot", RecordedNode>>("0.7.0", "stores");
/** Not the seed of the recorder, because the restarted process would then draw the same session key as the recorded one. */
const SEEDS = [2];

for (const [name, recorded] of Object.entries({
  "its file and its log": log,
  "its file and its snapshot": snapshot,
  "only its log": withoutFiles(log, "data.sqlite"),
})) {
  scenario(
    `a database of 0.7.0 is restored from ${name}, with its large write and one job for each message`,
    async (nodes) => {
      await nodes.sleep(recorded.endedMs);
      await doesNotReject(checkShop(openShop(await restart(nodes, recorded))));
    },
    SEEDS,
  );
}
