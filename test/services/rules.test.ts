import { deepEqual, equal } from "node:assert/strict";
import { describe, it } from "node:test";
import { LIMITS } from "../../src/env/index.ts";
import { guest, issuedBy } from "../streams/tickets-kit.ts";
import { failure, nodes, serveName, underSeeds, Work } from "./kit.ts";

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
