import { deepEqual } from "node:assert/strict";
import { scenario } from "../../support/groups/nodes.ts";
import { recording } from "../recordings.ts";
import { restart } from "../stored-nodes.ts";
import type { RecordedShop } from "./record.ts";
import { openArchive, openShop, ship } from "./shop.ts";

/** Not the seed of the recorder, because the restarted process would then draw the same session key as the recorded one. */
const SEEDS = [2];

for (const [name, recorded] of Object.entries(recording<Record<string, RecordedShop>>("0.8.0", "stores"))) {
  scenario(
    `a node of 0.8.0 is restored from its ${name}, with the same idempotency keys and migration digests`,
    async (nodes) => {
      await nodes.sleep(recorded.endedMs);
      const network = await restart(nodes, recorded);
      deepEqual(await ship(openShop(network)), recorded.shipped);
      const { rows } = await openArchive(network).query("SELECT item FROM orders ORDER BY rowid");
      deepEqual(rows, recorded.shipped.rows);
    },
    SEEDS,
  );
}
