// A reload starts the new member before it stops the old one.
import { equal } from "node:assert/strict";
import { type Counters, counted, scenario } from "../../../support/groups/nodes.ts";

const NAMES = ["ada", "bob", "cyd"];

for (const role of ["leader", "follower"]) {
  scenario(`a group of three survives a crash right after a ready member replaced its ${role}`, async (nodes) => {
    const groups = await nodes.online(NAMES);
    await (groups[0] as Counters).execute({ add: 1 });
    await nodes.sleep(3_000);
    const [successor] = (await nodes.join(["dan"], { expect: 3 })) as [Counters];
    await nodes.network("dan").when.ready();
    const old = NAMES[groups.findIndex(({ isLeader }) => isLeader === (role === "leader"))] as string;
    await nodes.network(old).close();
    await nodes.sleep(250);
    nodes.kill(NAMES.find((name) => name !== old) as string);
    await successor.execute({ add: 1 });
    equal(await counted(successor), 2);
  });
}
