import { deepEqual, equal } from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { test } from "node:test";
import type { PeerId } from "../../../src/index.ts";
import { issueJwt, jwtValidator } from "../../../src/tickets/index.ts";
import { simulate } from "../../support/simulate.ts";

const key = randomBytes(32);
const issue = (peer: PeerId) => issueJwt({ key, peer, expiresInMs: 60_000 });
const rule = { ticket: jwtValidator({ keys: key }) };

test("under mosaik/sim tokens are renewed and end by the virtual clock", async () => {
  await simulate(
    async (sim) => {
      const ada = (await sim.node("ada", { tickets: issue, require: rule })).network;
      const bob = (await sim.node("bob", { tickets: issue, require: rule })).network;
      const cyd = (await sim.node("cyd")).network;
      await cyd.update({ tickets: issue(cyd.peerId) });
      equal((await ada.discovery.when.found({ minimumOf: 2 })).length, 2);
      await ada.clock.sleep(180_000);
      deepEqual(
        ada.discovery.peers().map(({ id }) => id),
        [bob.peerId],
      );
    },
    { seeds: 2 },
  );
});
