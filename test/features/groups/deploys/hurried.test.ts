// A build whose replay differs from the state that the previous build saved. See `divergence/history-guard.ts`.
import { deepEqual, equal, match, ok, rejects } from "node:assert/strict";
import type { SimDisk } from "../../../../src/storage/index.ts";
import { type Nodes, scenario } from "../../../support/groups/nodes.ts";
import { isRefusal, office, openOffice, type Service, VOTERS } from "./office-kit.ts";

const DEARER = office({ cents: 299 });
const WAITS = /`orders\.get\(…\)\.cents`.*roll back.*restart all members together.*MOSAIK_ACCEPT_HISTORY=\d+/;
const isReady = (nodes: Nodes, name: string): boolean => nodes.network(name).status().ready;
const lastPrice = ({ told }: Service): number | undefined => [...told.values()].at(-1);

for (const version of [1, 2] as const) {
  const dearer = office({ cents: 299, version });
  const title = version === 1 ? "" : ", with a migration";

  scenario(`a rolling deploy stops at its first member, and a rollback ends that${title}`, async (nodes) => {
    const service = await openOffice(nodes);
    for (let starts = 0; starts < 2; starts++) {
      const group = await service.start("ada", dearer);
      const calls = [service.buy("ada"), group.query("orders")];
      await nodes.within(3_000, Promise.all(calls.map((call) => rejects(call, isRefusal(WAITS)))));
      await nodes.within(1, rejects(service.buy("ada"), isRefusal(WAITS)));
      await nodes.within(1, rejects(group.query("orders", { consistency: "weak" }), isRefusal(WAITS)));
      await rejects(group.export()[Symbol.asyncIterator]().next(), isRefusal(WAITS));
      match(service.problemOf("ada"), WAITS);
      await service.buy("bob");
      await nodes.sleep(15_000);
      ok(!isReady(nodes, "ada"));
    }
    await service.roll(["ada"], office());
    await service.expectPrices(...VOTERS);
    equal(service.problemOf("ada"), "");
  });

  for (const voters of [["ada"], VOTERS])
    scenario(`${voters.length} members that restart together keep the old orders${title}`, async (nodes) => {
      const service = await openOffice(nodes, voters, "files");
      await service.restart(voters, dearer);
      await service.buy("ada");
      await service.expectPrices(...voters);
      deepEqual([lastPrice(service), service.reporters, service.problemOf("ada")], [299, voters, ""]);
      service.crash(...voters);
      await service.restart([...voters, "observer"], dearer);
      await service.expectPrices(...voters, "observer");
      deepEqual(service.reporters, voters);
    });
}

scenario("a takeover does not end the time to roll back a migration", async (nodes) => {
  const service = await openOffice(nodes);
  await service.restart(VOTERS, office({ cents: 299, version: 2 }));
  await service.expectPrices(...VOTERS);
  await service.restart(VOTERS, office());
  await service.expectPrices(...VOTERS);
});

scenario("the rollback of a bad build keeps what that build has acknowledged", async (nodes) => {
  const service = await openOffice(nodes);
  await service.restart(VOTERS, DEARER);
  await service.buy("ada");
  await service.expectPrices(...VOTERS);
  await service.start("bob", office());
  await rejects(service.buy("bob"), isRefusal(WAITS));
  await service.restart(VOTERS, office());
  await service.buy("bob");
  await service.expectPrices(...VOTERS);
  equal(lastPrice(service), 200);
});

scenario("the group continues from the member that closed last", async (nodes) => {
  const service = await openOffice(nodes);
  await service.start("observer", office());
  await service.expectPrices("observer");
  for (const name of ["observer", "ada", "bob"]) {
    await service.start(name, DEARER);
    await service.numberOf(name);
    await service.buy("cyd");
  }
  await service.start("cyd", DEARER);
  await service.expectPrices(...VOTERS, "observer");
});

scenario("a member checks its own log, although the others have compacted theirs", async (nodes) => {
  const service = await openOffice(nodes);
  await service.stop("ada");
  await service.buy("bob");
  for (const name of ["bob", "cyd"]) await service.of(name).compact();
  await service.start("ada", DEARER);
  await nodes.sleep(15_000);
  ok(!isReady(nodes, "ada"));
  await rejects(service.buy("ada"), isRefusal(WAITS));
});

scenario("a member that was down during the takeover copies the state", async (nodes) => {
  const service = await openOffice(nodes);
  await service.start("observer", office());
  await service.expectPrices("observer");
  await service.stop("observer");
  for (let restarts = 0; restarts < 2; restarts++) {
    await service.restart(VOTERS, DEARER);
    await service.buy("ada");
  }
  await service.start("observer", DEARER);
  await service.expectPrices("observer");
});

scenario("an unreachable voter may run the previous build, so only an operator decides", async (nodes) => {
  const service = await openOffice(nodes);
  await service.start("observer", office());
  await service.buy("observer");
  await service.stop("cyd");
  await service.restart(["ada", "bob"], DEARER);
  const acceptHistory = await service.numberOf("ada");
  // The observer would apply this with the previous build.
  await rejects(service.buy("observer"), { outcome: "not-applied" });
  await nodes.sleep(20_000);
  ok(!isReady(nodes, "ada") && !isReady(nodes, "bob"));
  await service.restart(["ada", "bob", "observer"], DEARER, { acceptHistory });
  await service.expectPrices("ada", "bob", "observer");
  await service.start("cyd", DEARER);
  await service.expectPrices("cyd");
});

scenario("the variable decides if one voter has just compacted, and accepts no later change", async (nodes) => {
  const service = await openOffice(nodes);
  await service.of("cyd").compact();
  await service.restart(VOTERS, DEARER);
  await service.buy("cyd");
  const acceptHistory = await service.numberOf("ada");
  equal(await service.numberOf("bob"), acceptHistory);
  await service.restart(VOTERS, DEARER, { acceptHistory });
  await service.buy("ada");
  await service.expectPrices(...VOTERS);
  await service.start("ada", office({ cents: 350 }), { acceptHistory });
  await rejects(service.buy("ada"), isRefusal(WAITS));
});

scenario("a saved state is not used if a crashed member has applied later commands", async (nodes) => {
  const service = await openOffice(nodes);
  await service.stop("ada");
  await service.buy("bob");
  service.crash("bob", "cyd");
  await service.restart(VOTERS, DEARER);
  await nodes.sleep(20_000);
  await rejects(service.buy("ada"), isRefusal(WAITS));
  await service.restart(VOTERS, office());
  await service.expectPrices(...VOTERS);
  service.expectHalts();
});

scenario("one crashed member does not keep the others from continuing", async (nodes) => {
  const service = await openOffice(nodes);
  service.crash("ada");
  await service.buy("bob");
  await nodes.sleep(1_000);
  await service.restart(VOTERS, DEARER);
  await service.expectPrices(...VOTERS);
});

scenario("members that have crashed halt, and get one state once it is accepted", async (nodes) => {
  const service = await openOffice(nodes);
  for (const name of VOTERS) {
    await service.of(name).compact();
    await service.buy(name);
  }
  await nodes.sleep(2_000);
  service.crash(...VOTERS);
  await service.restart(VOTERS, DEARER);
  for (const name of VOTERS) await rejects(service.of(name).when.online(), { code: "machine-failed" });
  await service.restart(VOTERS, DEARER, { acceptHistory: await service.numberOf("ada") });
  // Only the last order is in no snapshot.
  service.told.set([...service.told.keys()].at(-1) as string, 299);
  service.answers.pop();
  await service.expectPrices(...VOTERS);
  service.expectHalts();
});

scenario("a group in memory keeps its state through a rolling deploy, and reports the change", async (nodes) => {
  const service = await openOffice(nodes, VOTERS, "memory");
  await service.roll(VOTERS, DEARER);
  match(service.problemOf("ada"), /state in `orders`.*copied the state of a running member/);
  await service.buy("ada");
  await service.roll(VOTERS, DEARER);
  await service.expectPrices(...VOTERS);
  deepEqual(
    VOTERS.map((name) => service.problemOf(name)),
    ["", "", ""],
  );
});

scenario("a full disk only means that nothing is saved", async (nodes) => {
  const service = await openOffice(nodes, ["ada"]);
  const disk = service.disks.get("ada") as SimDisk;
  disk.setRoom(100);
  await nodes.within(3_000, service.stop("ada"));
  ok(nodes.log.some(({ message }) => message.startsWith("could not save the state")));
  disk.setRoom();
  await service.start("ada", office());
  await service.expectPrices("ada");
});

scenario("a takeover waits for disk space", async (nodes) => {
  const service = await openOffice(nodes, ["ada"]);
  await service.buy("ada", 100);
  await service.stop("ada");
  service.disks.get("ada")?.setRoom(1_000);
  await service.start("ada", DEARER);
  await nodes.sleep(10_000);
  ok(!isReady(nodes, "ada"));
  service.disks.get("ada")?.setRoom();
  await service.expectPrices("ada");
});

scenario("a crash at any step of a takeover keeps the old orders", async (nodes) => {
  const service = await openOffice(nodes, ["ada"], "files");
  for (let steps = 1, wasReady = false; !wasReady; steps += 3) {
    const machine = office({ cents: 200 + steps });
    await service.start("ada", machine);
    const last = (service.disks.get("ada")?.steps as number) + steps;
    while (!isReady(nodes, "ada") && (service.disks.get("ada")?.steps as number) < last) await nodes.sleep(0.2);
    wasReady = isReady(nodes, "ada");
    service.crash("ada");
    await service.start("ada", machine);
    await service.buy("ada");
    await service.expectPrices("ada");
  }
});
