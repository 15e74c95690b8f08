import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import { test } from "node:test";
import { isRefusal, OTHER_PEER, PEER } from "../../support/access/verdicts.ts";
import { fromHex, recording } from "../recordings.ts";
import { type Credentials, issueTickets, onVirtualTime, validatorsOf } from "./tickets.ts";

const { credentials, tickets } = recording<{
  credentials: Credentials;
  tickets: Awaited<ReturnType<typeof issueTickets>>;
}>("0.2.0", "tickets");

for (const [name, validator] of Object.entries(validatorsOf(credentials))) {
  test(`the ${name} of 0.2.0 admits only its own peer, until it expires`, async () => {
    const recorded = tickets[name];
    ok(recorded);
    equal(validator.class, recorded.class);
    const ticket = { class: validator.class, data: fromHex(recorded.data) };
    const validate = (afterMs: number, peer = PEER) => onVirtualTime(afterMs, () => validator.validate(ticket, peer));
    // One hour, plus the default clock tolerance.
    deepEqual(await validate(0), new Date("2026-01-01T01:00:30Z"));
    await rejects(validate(0, OTHER_PEER), isRefusal(/peer/));
    await rejects(validate(3_631_000), isRefusal(/expired/));
  });
}

test("tickets are issued with the same bytes as in 0.2.0, so its validators accept them", async () => {
  deepEqual(await issueTickets(credentials), tickets);
});
