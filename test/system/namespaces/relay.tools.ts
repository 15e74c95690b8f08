// A relay between real NATs. relay-scenarios.ts has the slow cases.
import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { eventually } from "./eventually.ts";
import { Member, shareEverything, startBeacon, statusFrom, twoHomes } from "./member.ts";
import { Namespaces } from "./namespaces.ts";

test("two nodes with the same address behind different NATs share everything through a beacon", async (t) => {
  const world = new Namespaces();
  t.after(() => world.close());
  const { server, left, right } = await twoHomes(world);
  const beacon = await startBeacon(server);
  // With `expect: 1`, each would form its own group if it gave up on the other too early.
  const ada = new Member(left.host, { name: "ada", bootstrap: beacon.address, expect: 1 });
  const bob = new Member(right.host, { name: "bob", bootstrap: beacon.address, expect: 1 });

  await shareEverything(ada, bob);
  deepEqual(await ada.pathsTo(bob), [beacon.peerId]);
  for (const member of [ada, bob]) {
    equal((await member.ask("status")).addresses[0], "192.168.1.2:7000");
    await eventually(async () => deepEqual((await member.ask("status")).problems, []));
  }

  const { exitCode, names } = await statusFrom(server, beacon.address);
  deepEqual(
    names.filter((name) => name === "ada" || name === "bob"),
    ["ada", "bob"],
  );
  equal(exitCode, 0);
});
