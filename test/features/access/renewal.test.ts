// Tickets that end, and the functions that give the next ones. Numbers are those of the faults in the design of access.
import { deepEqual, equal, ok } from "node:assert/strict";
import { TicketObjection } from "../../../src/discovery/index.ts";
import type { PeerId, Ticket } from "../../../src/index.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { expectProblem, expectResolved } from "../../support/groups/problem-kit.ts";
import { countersOf, HOUR_MS, Issuer, knows, linksWith, meet, ticking } from "./kit.ts";

for (const delayMs of [undefined, 300]) {
  scenario(
    `renewals close no link and lose no value, with a validator that ${delayMs ? "is slow" : "answers at once"}`,
    async (nodes) => {
      const issuer = new Issuer(nodes);
      issuer.delayMs = delayMs;
      const [ada, bob] = [
        await nodes.start("ada", issuer.member(30_000)),
        await nodes.start("bob", issuer.member(30_000)),
      ];
      const stream = await ticking(nodes, ada, bob, { require: { ticket: issuer.validator() } });
      await nodes.sleep(200_000);
      deepEqual([await stream.lost(), countersOf(ada).linksDown, ada.status().problems], [0, 0, []]);
      ok(
        issuer.issued >= 18 && issuer.issued <= 24,
        `${issuer.issued} tickets: each is renewed after two thirds of its life`,
      );
    },
  );
}

scenario(
  "a ticket that cannot be renewed is a problem at once; its node is cut 30 s after the end, and returns by itself",
  async (nodes) => {
    const issuer = new Issuer(nodes);
    let isBroken = false;
    let calls = 0;
    const tickets = (self: PeerId): Ticket => {
      calls++;
      if (isBroken) throw new TicketObjection("the issuer does not answer");
      return issuer.ticket(self, 90_000);
    };
    const ada = await nodes.start("ada", issuer.member());
    const bob = await nodes.start("bob", { ...issuer.member(), tickets });
    isBroken = true;
    await expectProblem(
      nodes,
      "bob",
      "ticket",
      /^ticket 1 of this node expires at .* UTC, and cannot be renewed \(the issuer does not answer\): check its issuer/,
    );
    ok(nodes.nowMs() < 68_000);
    await nodes.sleep(119_000 - nodes.nowMs());
    ok(knows(ada, bob));
    await nodes.within(
      2_500,
      nodes.until(() => !knows(ada, bob) && linksWith(ada, bob) === 0),
    );
    await nodes.sleep(100_000);
    ok(calls < 45, `${calls} calls`);
    isBroken = false;
    await meet(nodes, [ada, bob], 8_000);
    await expectResolved(nodes, "bob", "ticket", 1);
  },
);

scenario(
  "the error of a program's own function is not quoted, and a function that hangs is asked again",
  async (nodes) => {
    const issuer = new Issuer(nodes);
    const answers = [
      (self: PeerId) => issuer.ticket(self, 30_000),
      () => Promise.reject(new Error("the key hunter2 is wrong")),
      () => new Promise<Ticket>(() => {}),
    ];
    await nodes.start("ada", { tickets: (self) => answers.shift()?.(self) ?? issuer.ticket(self) });
    await expectProblem(nodes, "ada", "ticket", /\(its function threw\): check its issuer/);
    await expectResolved(nodes, "ada", "ticket", 40_000);
    ok(!JSON.stringify(nodes.log).includes("hunter2"));
  },
);

scenario("a ticket that is no function is a problem before it ends, until an update brings another", async (nodes) => {
  const issuer = new Issuer(nodes);
  const ada = await nodes.start("ada");
  await ada.update({ tickets: issuer.ticket(ada.peerId, 60_000) });
  await expectProblem(
    nodes,
    "ada",
    "ticket",
    /^ticket 1 of this node expires at .*, and cannot be renewed because it was passed as a fixed value/,
  );
  await ada.update({ tickets: issuer.ticket(ada.peerId) });
  deepEqual(ada.status().problems, []);
});

scenario("a function whose ticket does not say when it expires is called once, as in 0.1.0", async (nodes) => {
  const issuer = new Issuer(nodes);
  await nodes.start("ada", { tickets: (self) => ({ ...issuer.ticket(self, 1_000), expires: undefined }) });
  await nodes.sleep(60_000);
  equal(issuer.issued, 1);
});

for (const frozen of ["ada", "cyd"]) {
  scenario(
    `${frozen} was frozen while all tickets ended, renews, and is back within 10 s`,
    async (nodes) => {
      const issuer = new Issuer(nodes);
      const all = [];
      for (const name of ["ada", "bob", "cyd"]) all.push(await nodes.start(name, issuer.member(60_000)));
      await meet(nodes, all);
      nodes.world.node(frozen).pause();
      await nodes.sleep(200_000);
      nodes.world.node(frozen).resume();
      await nodes.sleep(10_000);
      await meet(nodes, all, 1);
    },
    [1, 2, 3, 4],
  );
}

scenario(
  "a machine that slept through its timers renews by the wall clock",
  async (nodes) => {
    const issuer = new Issuer(nodes);
    const all = [await nodes.start("ada", issuer.member()), await nodes.start("bob", issuer.member())];
    await meet(nodes, all);
    for (const name of ["sim", "ada", "bob"]) nodes.world.node(name).jumpWallClock(2 * HOUR_MS);
    await nodes.sleep(10_000);
    await meet(nodes, all, 1);
    equal(issuer.issued, 4);
  },
  [1, 2, 3],
);
