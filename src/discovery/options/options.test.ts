import assert from "node:assert/strict";
import { test } from "node:test";
import { entryOf, identityOf } from "../../../test/features/discovery/fixtures.ts";
import { LIMITS, MosaikError } from "../../env/index.ts";
import { type PeerId, UniqueId } from "../../identity/index.ts";
import { checkAdvertisement, checkAttributes, checkBootstrap, checkPeerRule, checkTags } from "./options.ts";
import { fits, makePeer } from "./peer-snapshot.ts";
import { checkTicketSources, issueTickets } from "./ticket-rules.ts";

function refused(option: string, attempt: () => unknown): void {
  assert.throws(attempt, (error) => MosaikError.is(error, "bad-option") && error.details.option === option);
}

test("tags: one or more, sorted and without duplicates; anything else is refused by name", () => {
  assert.deepEqual(checkTags(undefined), []);
  assert.deepEqual(checkTags("a"), ["a"]);
  assert.deepEqual(checkTags(["b", "a", "b"]), ["a", "b"]);
  const many = Array.from({ length: LIMITS.tagsMax + 1 }, (_, index) => `t${index}`);
  for (const bad of [1, [1], {}, "", ["a\n"], ["x".repeat(LIMITS.tagBytesMax + 1)], ["\ud800"], many]) {
    refused("tags", () => checkTags(bad));
  }
});

test("attributes: text for text, at most 4 KiB, undefined left out", () => {
  assert.deepEqual(checkAttributes(undefined), {});
  assert.deepEqual(checkAttributes({ a: "1", b: undefined }), { a: "1" });
  for (const bad of [1, "a", [], null, { a: 1 }, { a: "\udc00" }, { a: "x".repeat(LIMITS.attributesBytesMax) }]) {
    refused("attributes", () => checkAttributes(bad));
  }
});

test("bootstrap: addresses with or without an id, commas between several", () => {
  const id = identityOf(1).peerId;
  const ask = (): string => "b.example:1";
  assert.deepEqual(checkBootstrap([`a.example:1, ${id}@[::1]:2`, ask, "a.example:1", "", ask]), [
    { text: "a.example:1", address: { id: undefined, addresses: ["a.example:1"] } },
    { text: `${id}@[::1]:2`, address: { id, addresses: ["[::1]:2"] } },
    ask,
  ]);
  assert.deepEqual(checkBootstrap(ask), [ask]);
  assert.deepEqual(checkBootstrap(undefined), []);
  const many = Array.from({ length: LIMITS.bootstrapMax + 1 }, (_, index) => `h${index}:1`);
  for (const bad of [1, "host", "host:port", "host:99999", "abc@host:1", [":1"], many]) {
    refused("bootstrap", () => checkBootstrap(bad));
  }
});

test("bootstrap: line breaks, spaces, upper case and a trailing comma are accepted", () => {
  const id = identityOf(1).peerId;
  const clean = checkBootstrap(["orders-0:7000", `${id}@orders-1:7000`]);
  for (const typed of [
    `orders-0:7000\r\n${id}@orders-1:7000\r\n`,
    `  Orders-0:7000 ${id.toUpperCase()}@ORDERS-1:7000,`,
    ["orders-0:7000\n", `ORDERS-0:7000;${id}@orders-1:7000`.split(";")[1] as string],
  ]) {
    assert.deepEqual(checkBootstrap(typed), clean);
  }
});

test("a mistyped rule that would match every peer is rejected, and the error shows the fix", () => {
  const more = ["signal", "minimumOf"];
  const rows: readonly (readonly [unknown, RegExp])[] = [
    ["eu", /write `\{ tags: \.\.\. \}`/],
    [3, /write `\{ minimumOf: 3 \}`/],
    [() => true, /pass a function as `\{ where \}`/],
    [{ tag: "eu" }, /did you mean `tags`/],
    [{ minimum: 3 }, /did you mean `minimumOf`/],
    [{ minimumOf: Number("three") }, /must be a number of peers, got NaN/],
    [AbortSignal.abort(), /write `\{ signal \}`/],
  ];
  for (const [rule, message] of rows)
    assert.throws(() => checkPeerRule(rule as never, more), {
      code: "bad-option",
      message,
    });
  for (const rule of [undefined, {}, { tags: "eu", minimumOf: 2 }]) checkPeerRule(rule as never, more);
});

test("an advertisement with an unknown field is rejected", () => {
  for (const change of ["eu", undefined, { tag: "eu" }, { tags: ["eu"] }, { addTags: "eu", other: 1 }]) {
    assert.throws(() => checkAdvertisement(change as never), { code: "bad-option" });
  }
  checkAdvertisement({ addTags: "eu" });
});

test("a peer is an immutable snapshot", () => {
  const peer = makePeer(entryOf(1, { tags: ["a"], attributes: { key: "value" } }), 5);
  const tags = peer.tags as Set<string>;
  assert.throws(() => tags.add("b"), TypeError);
  assert.throws(() => tags.delete("a"), TypeError);
  assert.throws(() => tags.clear(), TypeError);
  assert.throws(() => Object.assign(peer, { id: "x" }), TypeError);
  assert.throws(() => Object.assign(peer.attributes, { key: "x" }), TypeError);
  assert.throws(() => (peer.addresses as string[]).push("x"), TypeError);
  assert.deepEqual([...peer.tags], ["a"]);
});

test("a rule holds when all its parts hold; an unmeasured peer fails a limit on the round trip", () => {
  const peer = makePeer(entryOf(1, { tags: ["a", "b"] }), 10);
  const unmeasured = makePeer(entryOf(1), undefined);
  const rows = [
    [peer, {}, true],
    [peer, { tags: "a" }, true],
    [peer, { tags: ["a", "b"] }, true],
    [peer, { tags: ["a", "c"] }, false],
    [peer, { maxRttMs: 10 }, true],
    [peer, { maxRttMs: 9 }, false],
    [unmeasured, { maxRttMs: 1_000_000 }, false],
    [peer, { tags: "a", where: () => false }, false],
    [peer, { where: (candidate: typeof peer) => candidate.tags.has("b") }, true],
  ] as const;
  for (const [candidate, rule, expected] of rows) assert.equal(fits(candidate, rule), expected, JSON.stringify(rule));
});

const SELF = UniqueId.from("self") as PeerId;
const CLASS = UniqueId.from("tickets of tests");

test("tickets: one or more, or functions that make them; checked before any is called", () => {
  let calls = 0;
  const make = (): { class: UniqueId; data: Uint8Array } => {
    calls += 1;
    return { class: CLASS, data: new Uint8Array(2) };
  };
  assert.deepEqual(checkTicketSources(undefined), []);
  assert.deepEqual(checkTicketSources(make), [make]);
  assert.deepEqual(checkTicketSources({ class: CLASS, data: Buffer.of(7) }), [
    { class: CLASS, data: Uint8Array.of(7) },
  ]);
  const good = { class: CLASS, data: new Uint8Array(LIMITS.ticketBytesMax) };
  assert.equal(checkTicketSources(Array(LIMITS.ticketsMax).fill(good)).length, LIMITS.ticketsMax);
  const bad = [
    ...[1, "ticket", null, [null], {}, { ...good, class: "short" }, { ...good, data: "text" }, { ...good, data: [1] }],
    { ...good, data: new Uint8Array(LIMITS.ticketBytesMax + 1) },
    [make, good, 1],
    Array(LIMITS.ticketsMax + 1).fill(make),
  ];
  for (const value of bad) refused("tickets", () => checkTicketSources(value));
  assert.equal(calls, 0);
});

test("a function that makes a ticket is called once; one that throws is a wrong option, with its cause", async () => {
  const ticket = { class: CLASS, data: Uint8Array.of(1) };
  let calls = 0;
  const sources = [
    ticket,
    () => ticket,
    async () => {
      calls += 1;
      return { class: CLASS, data: Uint8Array.of(2) };
    },
  ];
  assert.deepEqual(await issueTickets(sources, SELF), [ticket, ticket, { class: CLASS, data: Uint8Array.of(2) }]);
  assert.equal(calls, 1);
  const cause = new Error("the secret is 1234");
  const failing = [
    () => Promise.reject(cause),
    () => {
      throw cause;
    },
  ];
  for (const source of failing) {
    await assert.rejects(
      issueTickets([ticket, source], SELF),
      (error) => MosaikError.is(error, "bad-option") && error.cause === cause && !error.message.includes("1234"),
    );
  }
  await assert.rejects(issueTickets([() => ({ class: CLASS, data: "text" }) as never], SELF), { code: "bad-option" });
});
