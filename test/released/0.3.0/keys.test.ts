import { deepEqual, equal, rejects } from "node:assert/strict";
import { test } from "node:test";
import { guestScenario } from "../../features/tdx/guests.ts";
import { isRefusal, OTHER_PEER, PEER } from "../../support/access/verdicts.ts";
import { fromHex, recording } from "../recordings.ts";
import { issueTdxTicket, rendezvousKey } from "./keys.ts";
import type { RecordedKeys } from "./record.ts";

const { rendezvous, tdx } = recording<RecordedKeys>("0.3.0", "keys");

test("a secret gives the rendezvous key of 0.3.0", async () => equal(await rendezvousKey(), rendezvous));

test("a TDX ticket is issued with the same bytes as in 0.3.0, so its validators accept it", async () => {
  deepEqual(await issueTdxTicket(fromHex(tdx.quote)), tdx.ticket);
});

guestScenario("a TDX ticket of 0.3.0 admits only its own peer, for an hour", async (_nodes, guests) => {
  const validator = guests.validator({ root: tdx.root, collateral: async () => tdx.collateral });
  equal(validator.class, tdx.ticket.class);
  const ticket = { class: validator.class, data: fromHex(tdx.ticket.data) };
  // One hour, plus the default clock tolerance.
  deepEqual(await validator.validate(ticket, PEER), new Date("2026-01-01T01:00:30Z"));
  await rejects(async () => validator.validate(ticket, OTHER_PEER), isRefusal(/peer/));
});
