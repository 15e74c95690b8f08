// State machines that a release has stored before they emitted, or before their messages had keys. It needs the git history.
import { deepEqual } from "node:assert/strict";
import { type ApplyContext, defineMachine, defineQueue, deliverJobs, emit, type Group } from "../../../../src/index.ts";
import { type Build, releaseWith } from "../../../compat/builds/builds.ts";
import { type Nodes, scenario } from "../../../support/groups/nodes.ts";
import { backUp, deployer, restoring } from "../../../support/groups/redeploy.ts";
import { reporters } from "../bookings-kit.ts";
import { type AppOptions, appsOf, type Mosaik } from "./on-end-kit.ts";

const ENTRY = 'export { defineMachine } from "./src/groups/index.ts";';
const withoutEmits = await releaseWith<Build & Pick<Mosaik, "defineMachine">>("0.8.0", ENTRY);
const withoutKeys = await releaseWith<Build & Mosaik>("0.9.0", ENTRY);
const NAMES = ["ada", "bob", "cyd"];
const Mails = defineQueue<number>("mails", { keepDoneMs: 0 });
const stopAll = (nodes: Nodes) => Promise.all(NAMES.map((name) => nodes.network(name).close()));

/** From version 2 on, each order emits its id. */
function shopOf(version: number, define = defineMachine) {
  const order = ({ orders }: { orders: number[] }, id: number, context: ApplyContext): void => {
    orders.push(id);
    if (version > 1) emit(context, Mails, id, { key: "all" });
  };
  return define("shop", {
    version,
    ...(version > 1 && { emits: [Mails] }),
    state: () => ({ orders: [] as number[] }),
    commands: { order, preorder: order },
    queries: { orders: ({ orders }) => orders },
  });
}

scenario(
  "a store and a backup of 0.8.0 start to emit: one job for each new command, and none for old ones",
  async (nodes) => {
    const deploy = deployer(nodes, 3);
    const deployAll = async (...build: [ReturnType<typeof shopOf>, { create?: Build["createNode"] }]) => {
      for (const name of ["bob", "cyd"]) await deploy(name, ...build);
      return deploy("ada", ...build);
    };
    const old = await deployAll(shopOf(1, withoutEmits.defineMachine), { create: withoutEmits.createNode });
    const stored = Array.from({ length: 30 }, (_, id) => id);
    for (const id of stored) await old.execute({ order: id });
    const backup = await backUp(old);
    // The backup has taken a snapshot, so this command is replayed from the log.
    await old.execute({ order: 30 });
    await stopAll(nodes);

    const orderAndDeliver = async (name: string, shop: Group<ReturnType<typeof shopOf>>) => {
      const jobs = nodes.network(name).collections.join("jobs", { expect: 1 });
      const sent: number[] = [];
      deliverJobs(shop, jobs, Mails);
      jobs.collection(Mails).work(({ value }) => void sent.push(value));
      // The first use of a command raises the version without the usual delay.
      await shop.execute({ preorder: 100 });
      await shop.execute({ order: 101 });
      await nodes.sleep(5_000);
      return [(await shop.query("orders")).result, sent];
    };
    deepEqual(await orderAndDeliver("ada", await deployAll(shopOf(2), {})), [
      [...stored, 30, 100, 101],
      [100, 101],
    ]);
    deepEqual(await orderAndDeliver("dan", await deploy("dan", shopOf(2), restoring("other", backup))), [
      [...stored, 100, 101],
      [100, 101],
    ]);
    deepEqual(reporters(nodes), []);
  },
);

scenario("the guide's deploy of `idempotencyKey` changes no message of 0.9.0, and no old key", async (nodes) => {
  const start = appsOf(nodes, 3);
  const deploy = async (options: AppOptions) => {
    const apps = [];
    for (const name of NAMES) {
      apps.push(await start(name, { ...options, orders: { tuning: { versionDelayMs: 10_000 } } }));
      await nodes.sleep(3_000);
    }
    return apps[2] as Awaited<ReturnType<typeof start>>;
  };
  const refund = (app: Awaited<ReturnType<typeof start>>) => app.orders.execute({ refund: "7" });
  await refund(await deploy({ mosaik: withoutKeys, node: { create: withoutKeys.createNode }, delivers: false }));
  await stopAll(nodes);
  await refund(await deploy({ delivers: false }));
  let app = await deploy({ version: 2, delivers: false });
  await refund(app);
  await nodes.sleep(15_000);
  for (let count = 0; count < 2; count++) await refund(app);
  app = await deploy({ version: 2, onEnd: undefined });
  const keys: string[] = [];
  app.charges.work(({ idempotencyKey }) => `${keys.push(idempotencyKey)}`);
  await nodes.sleep(5_000);
  deepEqual([keys.length, new Set(keys).size, keys[3]], [5, 4, keys[4]]);
  deepEqual(
    NAMES.flatMap((name) => nodes.network(name).status().problems),
    [],
  );
});
