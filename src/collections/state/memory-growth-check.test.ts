import { equal, ok, throws } from "node:assert/strict";
import { test } from "node:test";
import { encoded, Replicas } from "../../../test/features/collections/replicas.ts";
import { type PeerId, UniqueId } from "../../identity/index.ts";
import type { Operation } from "./command-types.ts";
import { KIND } from "./kind-codes.ts";
import { setBound } from "./maintenance-operations.ts";
import { captureState, restoreState } from "./snapshot.ts";
import { OPERATION_TYPES } from "./state-machine.ts";

const [ADA, DAN] = [UniqueId.from("ada") as PeerId, UniqueId.from("dan") as PeerId];
const BIG = "v".repeat(2_000);
const touch = { code: 5, kind: KIND.map, collection: "map", key: "a", lifetime: { ttlMs: 9_000 } } as Operation;
const shift = { code: 11, kind: KIND.list, collection: "list", isFirst: true } as Operation;
const ranked = (code: number, value: string) =>
  ({ code, kind: KIND.ranking, collection: "queue", key: "k", value, priority: 1, sizeMax: 0 }) as Operation;

/** A group that has exactly `freeBytes` left. */
function filled(version: number, freeBytes = 0): Replicas {
  const replicas = new Replicas();
  replicas.version = version;
  replicas.write([replicas.put("map", "a", 1), replicas.push("list", BIG), replicas.push("list", 1)]);
  replicas.write([setBound(ADA, replicas.state.bytes + freeBytes)]);
  return replicas;
}

test("touch, and commands that add nothing overall, succeed in a full group", () => {
  const replicas = filled(2);
  const { bytes } = replicas.state;
  equal(replicas.write([touch]), true);
  equal(replicas.write([{ ...touch, code: 4, by: 1 } as Operation]), 2);
  equal(replicas.write([replicas.push("list", BIG), shift]), encoded(BIG));
  equal(replicas.write([{ ...touch, code: 3 }, replicas.put("map", "b", 1)]), true);
  equal(replicas.state.bytes, bytes);
  replicas.check();
});

test("no command grows past the bound, even if its operations build on each other", () => {
  const replicas = filled(2, 1_000);
  equal(replicas.write([replicas.push("list", BIG, 2), replicas.push("list", BIG, 2)]), "refused: full");
  equal(replicas.write([ranked(20, ""), ranked(21, BIG)]), "refused: full");
  equal(replicas.write([replicas.push("one", 1), replicas.push("two", 1)]), "refused: full");
  equal(replicas.write([replicas.push("one", 1)]), 1);
  replicas.check();
});

test("a group that version 1 overfilled opens with the same maxBytes, before and after the switch to version 2", () => {
  const replicas = filled(1);
  const { bytesMax } = replicas.state;
  for (const version of [1, 2]) {
    replicas.version = version;
    equal(replicas.write([touch]), true);
    equal(replicas.write([replicas.put("map", "b", 1)]), "refused: full");
    replicas.check();
    ok(replicas.state.bytes > bytesMax);
    const open = (own: number) =>
      restoreState(captureState(replicas.state), OPERATION_TYPES, { peer: DAN, bytesMax: own });
    equal(open(bytesMax).bytes, replicas.state.bytes);
    throws(() => open(bytesMax - 1), { code: "group-full" });
  }
  replicas.write([{ ...touch, code: 3 }, shift, shift]);
  equal(replicas.state.bytes, 0);
});
