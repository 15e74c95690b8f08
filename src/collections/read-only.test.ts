import { equal, throws } from "node:assert/strict";
import { test } from "node:test";
import { type CollectionDefinition, openCollection } from "./definition.ts";
import type { Access } from "./member/access-types.ts";
import { KIND } from "./state/index.ts";

test("a definition from a copy of 0.2.0, which lists no write methods, can be opened read-only", () => {
  const view = { get: () => 1, set: () => {} };
  const parts = { kind: KIND.cell, view: () => view };
  const definition = { name: "flag", [Symbol.for("mosaik.collection/1")]: parts } as CollectionDefinition<typeof view>;
  const flag = openCollection(definition, { isReady: false } as Access, { readOnly: true });
  equal(flag.get(), 1);
  throws(() => flag.set(), /readOnly/);
});
