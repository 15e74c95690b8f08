import { deepEqual, equal, ok } from "node:assert/strict";
import { inspect } from "node:util";
import { defineMachine, MosaikError, Rejection } from "../../../src/index.ts";
import { simulatedGateway } from "../../support/gateway.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { openTestedClient } from "../client/built.ts";
import { token } from "../client/setup.ts";

const BUG = new RangeError("a bug");
const Office = defineMachine("office", {
  state: () => ({ known: new Set(["tea"]) }),
  commands: {},
  queries: {
    known: ({ known }) => known,
    missing: ({ known }) => {
      throw new Rejection("not-found", { known });
    },
    broken: () => {
      throw BUG;
    },
  },
});

async function errorOf(call: Promise<unknown>): Promise<MosaikError> {
  const error = await call.catch((thrown: unknown) => thrown);
  ok(MosaikError.is(error), String(error));
  return error;
}

function fieldsOf({ code, message, outcome, details }: MosaikError): object {
  return { code, message, outcome, details, data: Reflect.get(details, "data") };
}

scenario("a query's rejection or throw is the same `MosaikError` on a member and a client", async (nodes) => {
  const network = await nodes.start("ada");
  const group = network.collections.join("shop", { expect: 1 });
  const office = network.groups.join("office", { machine: Office, expect: 1 });
  await Promise.all([group.when.online(), office.when.online()]);
  const { fetch, close } = simulatedGateway({ group, collections: [], machines: [office], token });
  const client = openTestedClient({ ...nodes.world.env("client"), warn: () => {} }, "http://127.0.0.1", {
    token,
    fetch,
  });
  const expected = {
    missing: {
      code: "query-rejected",
      message: "the state machine rejected the query: not-found (query-rejected)",
      outcome: undefined,
      details: { reason: "not-found" },
      data: { known: new Set(["tea"]) },
    },
    broken: {
      code: "query-failed",
      message: "the query threw an error: a bug (query-failed)",
      outcome: undefined,
      details: {},
      data: undefined,
    },
  };
  for (const query of ["missing", "broken"] as const) {
    for (const consistency of ["strong", "weak", { atLeast: 0 }] as const)
      deepEqual(fieldsOf(await errorOf(office.query(query, { consistency }))), expected[query]);
    deepEqual(fieldsOf(await errorOf(client.machine<typeof Office>("office").query(query))), expected[query]);
  }
  equal((await errorOf(office.query("broken"))).cause, BUG);

  const rejected = await errorOf(office.query("missing"));
  ok(!inspect(rejected).includes("tea"), "a log does not show the data");
  Reflect.get(rejected.details, "data").known.clear();
  deepEqual((await office.query("known")).result, new Set(["tea"]), "the data is a copy");
  await client.close();
  await close();
});
