// Stalled queues, the writer lock and replaced voters, with the real nodes and the real command of 0.11.0. It needs the git history.
import { deepEqual, match } from "node:assert/strict";
import { type Build, defineQueue, releaseWith } from "../../compat/builds/builds.ts";
import { type NodeOptions, type Nodes, scenario } from "../../support/groups/nodes.ts";
import { restartAsNew, startOrders } from "../groups/diagnostics/replaced-voters-kit.ts";
import type { CommandCode } from "./hidden-groups-kit.ts";
import { startShop, statusCommand } from "./status-kit.ts";
import { holdLock, INSERT, startSales } from "./writer-lock-kit.ts";

const release = await releaseWith<Build & CommandCode>(
  "0.11.0",
  'export { clusterStatusOf, InspectionClient, Surveyor } from "./src/inspection/index.ts";',
);
const SEEDS = [1];
const OLD = { create: release.createNode };
const onlyNew =
  (upgraded: string) =>
  (name: string): NodeOptions =>
    name === upgraded ? {} : OLD;

async function oldVerdict(nodes: Nodes): Promise<readonly string[]> {
  const { verdict, problems, nodes: all } = (await statusCommand(nodes, release)()).json;
  deepEqual(all.filter(({ hasAnswered }) => hasAnswered).length, 3);
  return [verdict, ...new Set(problems.map(({ code, level }) => `${code} ${level}`))];
}

scenario(
  "one upgraded member reports the stalled queue of an older worker, and the older command stays healthy",
  async (nodes) => {
    const { ada, bob } = await startShop(nodes, onlyNew("cyd"));
    const tickets = bob.network.collections.join("shop", { expect: 3 }).collection(defineQueue<string>("tickets"));
    await ada.locks.acquire("derby");
    tickets.work(() => bob.locks.run("derby", () => {}));
    for (const id of ["ticket-1", "ticket-2"]) await tickets.add("v", { id });
    await nodes.sleep(190_000);
    const { text } = await statusCommand(nodes)();
    match(text, /^shop\/tickets +3 min +ticket-1 +bob +3 min$/m);
    deepEqual(await oldVerdict(nodes), ["well", "queue-stalled advisory"]);
  },
  SEEDS,
);

scenario(
  "one upgraded member names an older holder of the writer lock, and counts older waiters",
  async (nodes) => {
    const { ada, bob, cyd } = await startSales(nodes, onlyNew("cyd"));
    await holdLock(nodes, bob);
    ada.query(INSERT).catch(() => undefined);
    const late = await cyd.query(INSERT, [], { timeoutMs: 2_000 }).catch((error: Error) => error.message);
    match(String(late), /writer lock, which `bob`/);
    match((await statusCommand(nodes)()).text, /^sales +writer lock +bob +2 s +1$/m);
    deepEqual(await oldVerdict(nodes), ["well"]);
  },
  SEEDS,
);

scenario(
  "an upgrade that gives two voters the wrong data directory is recognized next to an older survivor",
  async (nodes) => {
    await startOrders(nodes, () => OLD);
    for (const name of ["bob", "cyd"]) await nodes.network(name).close();
    for (const name of ["bob", "cyd"]) await restartAsNew(nodes, name, { nodeName: name });
    await nodes.sleep(15_000);
    const { problems } = (await statusCommand(nodes)()).json;
    match(problems[0]?.message ?? "", /a new node has its name.*wrong or empty data directory/);
    deepEqual(await oldVerdict(nodes), ["down", "no-quorum down"]);
  },
  SEEDS,
);
