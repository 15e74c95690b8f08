import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { ClientDefinitions } from "../../../src/client/definitions.ts";
import { defineList } from "../../../src/index.ts";

test("a request's needs reach the gateway intact from a runtime without URLSearchParams", (t) => {
  const Parsed = URLSearchParams;
  t.after(() => Object.assign(globalThis, { URLSearchParams: Parsed }));
  Object.assign(globalThis, { URLSearchParams: undefined });

  const name = "café & tea=1+1";
  const definitions = new ClientDefinitions();
  definitions.apply({}, name, defineList(name, { maxLength: 10 }));
  deepEqual([...new Parsed(definitions.needsOf(JSON.stringify([name, "push"])))], [[name, "maxLength"]]);
  equal(definitions.needsOf(JSON.stringify(["other", "push"])), "");
});
