import { deepEqual } from "node:assert/strict";
import { scenario } from "../../support/groups/nodes.ts";
import { recording } from "../recordings.ts";
import { exchange } from "./libsql.ts";

/** Drops the fields that were added after the recording. Arrays keep their order and their length. */
function withoutAdditions(value: unknown, recorded: unknown): unknown {
  if (!(value instanceof Object && recorded instanceof Object)) return value;
  if (Array.isArray(value)) return value.map((item, at) => withoutAdditions(item, Reflect.get(recorded, at)));
  return Object.fromEntries(
    Object.entries(recorded).map(([key, inner]) => [key, withoutAdditions(Reflect.get(value, key), inner)]),
  );
}

scenario("a database answers libsql's requests with every field that 0.6.0 sent", async (nodes) => {
  const recorded = recording<Awaited<ReturnType<typeof exchange>>>("0.6.0", "libsql");
  deepEqual(withoutAdditions(await exchange(nodes, recorded), recorded), recorded);
});
