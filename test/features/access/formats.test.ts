// The bytes that access control added between peers, compared with those of version 0.1.0.
import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import {
  decodeDiscoveryHello,
  decodeTickets,
  encodeDiscoveryHello,
  encodeTickets,
} from "../../../src/discovery/gossip/index.ts";
import { HeldProofs, type PeerId, Secret, SecretProofs, type UniqueId } from "../../../src/identity/index.ts";

const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex");
const bytes = (text: string): Uint8Array => new Uint8Array(Buffer.from(text, "hex"));

test("the discovery hello is the same as in 0.1.0, unless its sender validates tickets", () => {
  deepEqual([hex(encodeDiscoveryHello(300)), hex(encodeDiscoveryHello(300, true))], ["ac02", "ac0201"]);
  deepEqual(decodeDiscoveryHello(bytes("ac02")), { wallMs: 300, isEvaluating: false });
  deepEqual(decodeDiscoveryHello(bytes("ac0203ff")), { wallMs: 300, isEvaluating: true });
});

test("the frame of tickets has them as an entry does, and may grow", () => {
  const ticket = { class: "11".repeat(32) as UniqueId, data: Uint8Array.of(1, 2) };
  const frame = `01${"11".repeat(32)}020102`;
  equal(hex(encodeTickets([{ ...ticket, expires: new Date(0) }, ticket])), frame);
  deepEqual(decodeTickets(bytes(`${frame}ff`)), [ticket]);
});

test("the frame of proofs has the proof of a hello for each secret, and may grow", () => {
  const ada = "22".repeat(32) as PeerId;
  const exported = new Uint8Array(32).fill(3);
  const [old, next, other] = ["the old secret, long", "the new secret, long", "a secret of nobody"].map(
    (text) => new Secret(text),
  ) as [Secret, Secret, Secret];
  const frame = new SecretProofs(ada, [next, old]).proveAll(exported);
  equal(hex(frame), hex(next.prove(ada, exported)) + hex(old.prove(ada, exported)));
  const held = new HeldProofs(ada, () => exported, old.prove(ada, exported));
  deepEqual(
    [old, next, other].map((secret) => held.proves(secret)),
    [true, false, false],
  );
  held.take(bytes(`${hex(frame)}ff`));
  deepEqual(
    [old, next, other].map((secret) => held.proves(secret)),
    [true, true, false],
  );
});
