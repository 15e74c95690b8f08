import { deepEqual, equal, match, throws } from "node:assert/strict";
import { it } from "node:test";
import { failure, nodes, serveName, underSeeds, Work } from "./kit.ts";

it("a client is online while it has a server, until it closes", () =>
  underSeeds(async (sim) => {
    const [ada, bob] = await nodes(sim, "ada", "bob");
    const client = bob.network.services.connect(Work);
    const eager = bob.network.services.connect(Work, { onlineWhen: { minimumOf: 0 } });
    deepEqual([client.isOnline, eager.isOnline], [false, true]);
    serveName(ada, 0);
    await client.when.online();
    equal(client.isOnline, true);
    await client.close();
    equal(client.isOnline, false);
    throws(() => bob.network.services.connect(Work, { onlineWhen: { minimumOf: -1 } }), { code: "bad-option" });
  }));

it("`onlineWhen` decides `isOnline` and `when`, and calls wait for it", () =>
  underSeeds(async (sim) => {
    const [ada, bob, cyd] = await nodes(sim, "ada", "bob", "cyd");
    const { server } = serveName(ada, 0);
    const client = cyd.network.services.connect(Work, { onlineWhen: { minimumOf: 2 } });
    const online = client.when.online().then(() => client.servers.length);
    await client.when.online({ minimumOf: 1 });
    equal(client.isOnline, false);
    match((await failure(client.call(1, { timeoutMs: 100 }), "no-server", "not-applied")).message, /`onlineWhen`/);
    const waiting = client.call(2);
    serveName(bob, 0);
    deepEqual([await online, client.isOnline], [2, true]);
    await waiting;
    void server.close();
    await client.when.offline();
    deepEqual([client.servers.length, client.isOnline], [1, false]);
  }));
