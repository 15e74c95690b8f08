// Evaluates the alert rules on the metrics of simulated incidents: an outage pages someone, and nothing else does.
import { deepEqual, equal } from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { statusCommand } from "../../features/inspection/status-kit.ts";
import { fillDisks, keepCalling, NAMES, type Shop, startShop } from "../../features/inspection/symptoms-kit.ts";
import { type Nodes, scenario } from "../../support/groups/nodes.ts";
import { ROOT } from "../../support/root.ts";
import { tool } from "./programs.ts";

const SCRAPE = { everyMs: 15_000, count: 17 } as const;
/** Prometheus's default, as a multiple of `SCRAPE.everyMs`. */
const SCRAPES_PER_MINUTE = 4;

interface Incident {
  readonly cause: (nodes: Nodes, shop: Shop) => unknown;
  /** What the application keeps calling. By default, `ada` writes. */
  readonly call?: (shop: Shop) => Promise<unknown>;
  readonly isDown?: true;
  readonly pages: readonly string[];
}

const INCIDENTS: Record<string, Incident> = {
  "two of three voters are dead": {
    cause: (nodes) => ["bob", "cyd"].map((name) => nodes.kill(name)),
    isDown: true,
    pages: ["MosaikGroupStopped"],
  },
  "two of three disks are full": {
    cause: (nodes, shop) => fillDisks(nodes, shop, "bob", "cyd"),
    isDown: true,
    pages: ["MosaikGroupCannotStore"],
  },
  "all disks are stuck": {
    cause: (_, { diskOf }) => NAMES.map((name) => diskOf(name).stick()),
    isDown: true,
    pages: ["MosaikGroupCannotStore"],
  },
  "one voter is dead, and the disk of another is stuck": {
    cause: (nodes, { diskOf }) => [nodes.kill("cyd"), diskOf("bob").stick()],
    isDown: true,
    pages: ["MosaikGroupCannotStore"],
  },
  "the only member of a group is dead": {
    async cause(nodes, { cyd }) {
      await cyd.network.groups.join("solo", { expect: 1 }).when.online();
      await nodes.sleep(5_000);
      nodes.kill("cyd");
    },
    isDown: true,
    pages: ["MosaikGroupLost"],
  },
  "a node outside a group is cut off from it": {
    async cause(nodes, { cyd }) {
      await cyd.network.groups.join("solo", { expect: 1 }).when.online();
      await nodes.sleep(5_000);
      nodes.cut(["bob"], ["ada", "cyd"]);
    },
    pages: [],
  },
  "a member that gets calls is cut off": {
    cause: (nodes) => nodes.cut(["bob"], ["ada", "cyd"]),
    call: ({ bob }) => bob.orders.execute({ pay: "cash" }),
    pages: ["MosaikCallsFailing"],
  },
  "one of three disks is full": { cause: (nodes, shop) => fillDisks(nodes, shop, "bob"), pages: [] },
  "calls have bad input": {
    cause: () => undefined,
    call: ({ bob: { orders } }) =>
      Promise.all([
        orders.execute({ pay: "throw" }),
        orders.query({ price: "throw" }),
        orders.query({ price: "cash" }, { consistency: { atLeast: 1e9 } }),
      ]),
    pages: [],
  },
};

for (const [what, { cause, call, isDown = false, pages }] of Object.entries(INCIDENTS)) {
  scenario(
    `${pages.join() || "nothing"} pages if ${what}`,
    async (nodes) => {
      const shop = await startShop(nodes);
      await cause(nodes, shop);
      const scrapes: Map<string, string>[] = [];
      while (scrapes.length < SCRAPE.count) {
        await keepCalling(nodes, SCRAPE.everyMs, () => call?.(shop) ?? shop.ada.orders.execute({ pay: "cash" }), 5_000);
        scrapes.push(scrape(nodes));
      }
      const { verdict } = (await statusCommand(nodes)()).json;
      for (const name of NAMES) shop.diskOf(name).unstick();
      deepEqual(criticalAlertsAfter(scrapes, SCRAPE.everyMs), pages);
      const rare = scrapes.filter((_, at) => at % SCRAPES_PER_MINUTE === 0);
      deepEqual(criticalAlertsAfter(rare, 60_000), pages, "with one scrape a minute");
      equal(verdict === "down", isDown);
    },
    [1],
  );
}

/** The value of each series of the running nodes. */
function scrape(nodes: Nodes): Map<string, string> {
  const samples = NAMES.filter((name) => nodes.has(name)).flatMap((name) =>
    [
      ...nodes
        .network(name)
        .metrics()
        .matchAll(/^(mosaik_\w+)\{(.*)\} (\S+)$/gm),
    ].map(([, metric, labels, value = ""]) => [`${metric}{instance="${name}",${labels}}`, value] as const),
  );
  return new Map(samples);
}

/** Evaluates the rules between rare scrapes too, because a target can be scraped at any offset. */
function criticalAlertsAfter(scrapes: readonly Map<string, string>[], everyMs: number): readonly string[] {
  const folder = mkdtempSync(join(tmpdir(), "mosaik-paging-"));
  try {
    const series = [...new Set(scrapes.flatMap((one) => [...one.keys()]))].map((name) => ({
      series: name,
      values: scrapes.map((one) => one.get(name) ?? "stale").join(" "),
    }));
    // This expects no alert, so that promtool prints those that have fired.
    const expr = 'count by (alertname) (count_over_time(ALERTS{alertstate="firing", severity="critical"}[1h]))';
    const check = { expr, eval_time: `${(scrapes.length - 1) * everyMs}ms`, exp_samples: [] };
    const interval = `${everyMs}ms`;
    const tests = [{ interval, input_series: series, promql_expr_test: [check] }];
    const rules = [join(ROOT, "observability/mosaik.rules.yml")];
    writeFileSync(
      join(folder, "test.yml"),
      JSON.stringify({ rule_files: rules, evaluation_interval: `${SCRAPE.everyMs}ms`, tests }),
    );
    const run = spawnSync(tool("promtool").path, ["test", "rules", join(folder, "test.yml")], { encoding: "utf8" });
    const output = `${run.stdout}${run.stderr}`;
    const fired = [...output.matchAll(/alertname="(\w+)"/g)].map(([, name = ""]) => name);
    equal(run.status === 0, fired.length === 0, output);
    return fired.sort();
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}
