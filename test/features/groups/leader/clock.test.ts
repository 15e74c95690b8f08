// State machines with `clock: "pausing"`.
import { type Nodes, scenario } from "../../../support/groups/nodes.ts";
import { assertTime, Pausing, type Stamps, Voters } from "./clock-kit.ts";

/** Starts three pods without disks, lets them idle after `prepare`, and replaces them one at a time. */
async function deployWhileIdle(nodes: Nodes, prepare: (group: Stamps) => Promise<unknown>, tuning = {}): Promise<void> {
  const groups: Stamps[] = [];
  const start = async (pod: number) =>
    groups.push((await nodes.start(`pod-${pod}`)).groups.join("stamps", { machine: Pausing, expect: 3, tuning }));
  for (const pod of [0, 1, 2]) await start(pod);
  await Promise.all(groups.map((group) => group.when.online()));
  await prepare(groups[0] as Stamps);
  await nodes.sleep(10_000);
  for (const pod of [3, 4, 5]) {
    await start(pod);
    await nodes.network(`pod-${pod}`).when.ready();
    await nodes.network(`pod-${pod - 3}`).close();
    await nodes.sleep(1_000);
  }
  await assertTime(nodes, groups[3] as Stamps);
}

scenario("a rolling deploy keeps the time of a group without commands", (nodes) =>
  deployWhileIdle(nodes, async () => {}),
);

scenario("a rolling deploy keeps the time of an idle group", (nodes) =>
  deployWhileIdle(nodes, (group) => group.execute("now")),
);

for (const last of ["the last command", "the formation"]) {
  scenario(`a rolling deploy keeps the time if the snapshot has a later term than ${last}`, (nodes) => {
    const prepare = async (group: Stamps): Promise<void> => {
      if (last === "the last command") await group.execute("now");
      for (let i = 0; i < 20; i++) {
        await group.transferLeadership();
        await nodes.sleep(100);
      }
    };
    return deployWhileIdle(nodes, prepare, { snapshotEveryEntries: 8 });
  });
}

scenario("an observer's estimate of the time does not count", async (nodes) => {
  const voters = await new Voters(nodes).start(Pausing);
  await voters.group("ada").execute("now");
  const observer = (await nodes.start("dan")).groups.join("stamps", { machine: Pausing, leadership: "observer" });
  await observer.when.online();
  await voters.crashFor(30_000);
  await voters.start(Pausing);
  await nodes.sleep(10_000);
  for (const name of ["ada", "bob"]) await voters.elect(name);
  await assertTime(nodes, voters.group("bob"), -30_000, 3_000);
});
