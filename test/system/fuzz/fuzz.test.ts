import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import { DecodeError } from "../../../src/wire/index.ts";
import { fuzz } from "./fuzz.ts";
import { fuzzLiveRequests } from "./live-requests.ts";
import type { FuzzTarget } from "./target.ts";
import { TARGETS } from "./targets.ts";

/** Enough to show that each target reaches both outcomes. The search for bugs is `npm run fuzz`, in `npm run test:full`. */
const INPUTS = 20_000;

test("every decoder gives a value or refuses, whatever comes", (t) => {
  const report = fuzz(TARGETS, INPUTS, 1);
  deepEqual(report.failures, []);
  for (const [name, { accepted, refused }] of Object.entries(report.decoders)) {
    ok(accepted > 0, `${name} accepts what is valid`);
    // Random bytes are always a valid program for the target `byte-reader`, but few programs fit the bytes after them.
    ok(refused > 0, `${name} refuses what is damaged`);
  }
  t.diagnostic(JSON.stringify(report.decoders));
});

test("damaged calls harm neither the group nor the calls next to them", async () => {
  const { count, failures } = await fuzzLiveRequests(100, 1);
  deepEqual(failures, []);
  ok(count.accepted > 0 && count.refused > 0);
});

test("one seed, one report", () => {
  deepEqual(fuzz(TARGETS, 500, 7), fuzz(TARGETS, 500, 7));
});

test("a decoder that does what it must not is caught", () => {
  const bad = (name: string, decode: FuzzTarget["decode"]): FuzzTarget => ({
    name,
    make: (chance) => chance.bytes(20),
    decode,
  });
  const isRare = (bytes: Uint8Array): boolean => bytes[3] === 0xff;
  const keep: unknown[] = [];
  const targets = [
    bad("throws", (bytes) => isRare(bytes) && (undefined as unknown as string).length),
    bad("allocates", (bytes) => isRare(bytes) && keep.length < 9 && keep.push(new Uint8Array(2 ** 24))),
    bad("changes", (bytes) => isRare(bytes) && bytes.fill(0)),
    bad("refuses", () => {
      throw new DecodeError("no");
    }),
  ];
  const { failures } = fuzz(targets, 4_000, 1);
  deepEqual([...new Set(failures.map(({ decoder }) => decoder))].sort(), ["allocates", "changes", "throws"]);
  equal(failures.find(({ decoder }) => decoder === "allocates")?.reason.startsWith("allocated"), true);
});
