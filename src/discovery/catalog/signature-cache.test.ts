import assert from "node:assert/strict";
import { test } from "node:test";
import { departureOf, NETWORK, signedAt } from "../../../test/features/discovery/fixtures.ts";
import { realEnv, VirtualWorld } from "../../env/index.ts";
import { UniqueId } from "../../identity/index.ts";
import { DecodeError } from "../../wire/index.ts";
import { SignatureCache, signatureCacheOf } from "./signature-cache.ts";

test("nodes of a process keep one copy of a proven entry", () => {
  const verifiedEntries = new SignatureCache();
  const { bytes, signature } = signedAt(1, 1_000, 2_000);
  const first = verifiedEntries.entry(bytes, signature, NETWORK);
  assert.equal(verifiedEntries.entry(bytes.slice(), signature.slice(), NETWORK), first);
});

test("only an entry whose bytes equal a verified one skips verification", () => {
  const verifiedEntries = new SignatureCache();
  const { bytes, signature } = signedAt(1, 1_000, 2_000);
  verifiedEntries.entry(bytes, signature, NETWORK);
  for (const [index] of bytes.entries()) {
    const damaged = bytes.slice();
    damaged[index] = (damaged[index] ?? 0) ^ 1;
    assert.throws(() => verifiedEntries.entry(damaged, signature, NETWORK), DecodeError);
  }
  const wrong = signature.slice().fill(0, 0, 1);
  assert.throws(() => verifiedEntries.entry(bytes, wrong, NETWORK), DecodeError);
  assert.throws(() => verifiedEntries.entry(bytes, signature, UniqueId.from("another network")), DecodeError);
});

test("only a departure that equals a verified one skips verification", () => {
  const verifiedEntries = new SignatureCache();
  const departure = departureOf(1, 1_000);
  const first = verifiedEntries.departure(departure);
  assert.equal(verifiedEntries.departure({ ...departure }), first);
  assert.throws(() => verifiedEntries.departure({ ...departure, startMs: 2_000 }), DecodeError);
  assert.throws(
    () => verifiedEntries.departure({ ...departure, network: UniqueId.from("another network") }),
    DecodeError,
  );
});

test("each simulated world has its own", () => {
  const [world, other] = [new VirtualWorld({ seed: 1 }), new VirtualWorld({ seed: 1 })];
  assert.equal(signatureCacheOf(world.env("a")), signatureCacheOf(world.env("b")));
  assert.notEqual(signatureCacheOf(world.env("a")), signatureCacheOf(other.env("a")));
  assert.equal(signatureCacheOf(realEnv()), signatureCacheOf(realEnv()));
});
