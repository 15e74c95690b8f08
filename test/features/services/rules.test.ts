import { deepEqual, equal } from "node:assert/strict";
import { describe, it } from "node:test";
import { LIMITS } from "../../../src/env/index.ts";
import { guest, issuedBy } from "../streams/tickets-kit.ts";
import { failure, hold, nodes, serveName, underSeeds, Work } from "./kit.ts";

describe("`require`", () => {
  it("selects servers and callers by their tags", () =>
    underSeeds(async (sim) => {
      const [ada, bob, cyd] = await nodes(sim, "ada", "bob", "cyd");
      serveName(ada, 0, { require: { tags: "vip" } });
      serveName(bob, 0);
      const client = cyd.network.services.connect(Work, { require: { tags: "ada" }, timeoutMs: 2_000 });
      equal((await failure(client.call(1), "no-server", "not-applied")).details.reason, "not-allowed");
      cyd.network.discovery.advertise({ addTags: "vip" });
      equal(await client.call(1), "ada");
      deepEqual(
        client.servers.map(({ id }) => id),
        [ada.network.peerId],
      );
    }));

  it("aborts the calls of a peer that stops matching, sends the reason, and readmits it later", () =>
    underSeeds(async (sim) => {
      const [ada, bob] = await nodes(sim, "ada", "bob");
      const { held } = hold(ada, { require: { tags: "bob" } });
      const client = bob.network.services.connect(Work);
      const failed = failure(client.call(1, { timeoutMs: Number.POSITIVE_INFINITY }), "no-reply", "unknown");
      await sim.sleep(1_000);
      bob.network.discovery.advertise({ removeTags: "bob" });
      await client.when.offline();
      const { details } = await failure(client.call(2, { timeoutMs: 50 }), "no-server", "not-applied");
      equal(details.reason, "not-allowed");
      await sim.sleep(LIMITS.revokedCallsGraceMs);
      equal(held[0]?.call.signal.aborted, true);
      await failed;
      bob.network.discovery.advertise({ addTags: "bob" });
      await client.when.online();
    }));

  it("stops waiting for the replies of a closing server that no longer matches", () =>
    underSeeds(async (sim) => {
      const [ada, bob] = await nodes(sim, "ada", "bob");
      const { held, server } = hold(ada);
      const client = bob.network.services.connect(Work, { require: { tags: "ada" }, timeoutMs: 60_000 });
      const failed = failure(client.call(1), "no-reply", "unknown");
      await sim.sleep(1_000);
      void server.close();
      await sim.sleep(2_000);
      ada.network.discovery.advertise({ removeTags: "ada" });
      await sim.sleep(2_000);
      held[0]?.reply();
      await failed;
    }));

  for (const side of ["server", "client"] as const) {
    it(`lets the ${side} demand a ticket, and removes a peer whose ticket expires`, () =>
      underSeeds(async (sim) => {
        const require = { ticket: issuedBy("us") };
        const [ada, bob] = [
          await guest(sim, "ada", [{ lastsMs: 3_000 }]),
          await guest(sim, "bob", [{ lastsMs: 3_000 }]),
        ];
        const { requests } = serveName(ada, 0, side === "server" ? { require } : {});
        const client = bob.network.services.connect(Work, side === "client" ? { require } : {});
        equal(await client.call(1), "ada");
        await sim.sleep(4_000 + LIMITS.ticketGraceMs);
        deepEqual(client.servers, []);
        const { details } = await failure(client.call(2, { timeoutMs: 500 }), "no-server", "not-applied");
        equal(details.reason, "not-allowed");
        deepEqual(requests, [1]);
      }));
  }
});
