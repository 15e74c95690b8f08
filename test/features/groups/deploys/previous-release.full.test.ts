// Saved states and takeovers next to members of 0.13.0. It needs the git history.
import { deepEqual, ok, rejects } from "node:assert/strict";
import type { defineMachine } from "../../../../src/index.ts";
import { type Build, releaseWith } from "../../../compat/builds/builds.ts";
import { type Nodes, scenario } from "../../../support/groups/nodes.ts";
import { isRefusal, Service, VOTERS } from "./office-kit.ts";

const [previous, current] = await Promise.all([
  releaseWith<Build & { defineMachine: typeof defineMachine }>(
    "0.13.0",
    'export { defineMachine } from "./src/groups/index.ts";',
  ),
  import("../../../../src/index.ts"),
]);
const OLD = { create: previous.createNode };

const office = (release: { defineMachine: typeof defineMachine }, cents: number) =>
  release.defineMachine("office", {
    state: () => ({ orders: new Map<string, { cents: number }>() }),
    commands: { buy: ({ orders }, id: string) => orders.set(id, { cents }) && cents },
    queries: { orders: ({ orders }) => orders },
  });

async function buy(service: Service, name: string): Promise<void> {
  const id = `order-${service.told.size}`;
  service.told.set(id, (await service.of(name).execute({ buy: id })).result);
}

async function openOld(nodes: Nodes): Promise<Service> {
  const service = new Service(nodes, VOTERS, "files");
  await service.restart(VOTERS, office(previous, 200), OLD);
  await buy(service, "ada");
  return service;
}

scenario("an upgrade, its rollback and a second upgrade report nothing", async (nodes) => {
  const service = await openOld(nodes);
  for (const release of [current, current, previous, current])
    for (const name of VOTERS) {
      await service.roll([name], office(release, 200), release === previous ? OLD : {});
      await buy(service, name);
    }
  await service.expectPrices(...VOTERS);
  deepEqual(service.reporters, []);
});

scenario("no takeover is logged next to a voter of 0.13.0, even if the change is accepted", async (nodes) => {
  const service = await openOld(nodes);
  await service.roll(["ada", "bob"], office(current, 200));
  await service.restart(["ada", "bob"], office(current, 299));
  await service.restart(["ada", "bob"], office(current, 299), { acceptHistory: await service.numberOf("ada") });
  await nodes.sleep(20_000);
  await rejects(buy(service, "ada"), isRefusal(/this member waits/));
  await buy(service, "cyd");
  await service.expectPrices("cyd");
  ok(!nodes.network("bob").status().ready);
});

scenario("0.13.0 opens a store after a takeover", async (nodes) => {
  const service = await openOld(nodes);
  await service.roll(VOTERS, office(current, 200));
  await service.restart(VOTERS, office(current, 299));
  await buy(service, "ada");
  await service.expectPrices(...VOTERS);
  await service.roll(VOTERS, office(previous, 299), OLD);
  await service.expectPrices(...VOTERS);
});
