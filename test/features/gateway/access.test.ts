import { deepEqual, equal, throws } from "node:assert/strict";
import type { Grant } from "../../../src/gateway/index.ts";
import { Counter, scenario } from "../../support/groups/nodes.ts";
import { Mails, Orders, SESSION, serve, serveOne, TOKEN } from "./kit.ts";

const GRANTS: Record<string, unknown> = {
  admin: { id: "admin", write: true },
  shop: { id: "shop", read: ["stock", "counter"], write: ["orders", "mails"] },
  textAsList: { id: "typo", write: "orders-archive" },
  withoutId: { write: true },
};
const authorize = (token: string) => GRANTS[token] as Grant | undefined;

scenario("a gateway does not start without a usable token", async (nodes) => {
  const { group } = await serveOne(nodes);
  const wrong = [
    {},
    { token: "short" },
    { token: [] },
    { token: `${TOKEN}\n` },
    { token: TOKEN, authorize },
    { token: TOKEN, collections: [Orders, Orders] },
  ];
  for (const options of wrong) throws(() => serve(group, options as never), { code: "bad-option" });
});

scenario("a grant is checked for every collection that a call names", async (nodes) => {
  const { results, send, group } = await serveOne(nodes, { authorize });
  const lease = { collection: "doors", key: "k", claim: 1 };
  const write = ["orders", "set", "a", 1];
  const calls = [
    ["stock", "set", "tea", 1],
    ["items", "length"],
    ["missing", "length"],
    ["doors", "acquire", "k", { claim: 1 }],
    [...write, { lease }],
    ["mails", "add", 1, { after: [{ queue: "hidden", id: "1" }] }],
    ["", "transaction", { writes: [write, ["stock", "clear"]] }],
    ["", "transaction", { writes: [write], checks: [["mode", null, 0]] }],
    ["", "transaction", { writes: [write], lease }],
  ];
  const { position } = group;
  deepEqual(
    await results({ session: SESSION, seq: 1, calls }, "shop"),
    calls.map(() => "not-allowed"),
  );
  const local = ["constructor", "__proto__", "forEach", "setMany", "update", "watch"].map((name) => ["orders", name]);
  const options = [{ leaseMs: 9_000 }, { ttlMs: 1, tll: 1 }, "fast"].map((one) => [...write, one]);
  deepEqual(new Set(await results({ calls: [...local, ...options] }, "admin")), new Set(["bad-option"]));
  equal(group.position, position);
  const statuses = ["shop", "other", "textAsList", "withoutId"].map(
    async (token) => (await send({ watch: ["items"] }, token)).status,
  );
  deepEqual(await Promise.all(statuses), [403, 401, 503, 503]);
});

scenario("grants share no session and no job, but rotated tokens do", async (nodes) => {
  const { results, group } = await serveOne(nodes, { authorize });
  const request = { session: SESSION, seq: 1, calls: [["orders", "increment", "count"]] };
  deepEqual([await results(request, "admin"), await results(request, "shop")], [[1], [2]]);
  const rotating = serve(group, { token: [TOKEN, `${TOKEN}-2`] });
  deepEqual([await rotating.results(request), await rotating.results(request, `${TOKEN}-2`)], [[3], [3]]);

  await group.collection(Mails).add(1);
  const [{ jobs }] = await results({ calls: [["mails", "take", { worker: "w" }]] }, "admin");
  const calls = ["save", "finish", "fail"].map((method) => ["mails", method, jobs[0].lease]);
  deepEqual(
    await results({ calls }, "shop"),
    calls.map(() => "not-allowed"),
  );
});

scenario("a watch ends within 30 seconds after its token is revoked", async (nodes) => {
  let grant: Grant | undefined = { id: "reader", read: true };
  const { send, group } = await serveOne(nodes, { authorize: () => grant });
  const text = (await send({ watch: ["orders", { prefix: "a" }] })).text();
  await nodes.sleep(45_000);
  const [{ position }] = await Promise.all([
    group.collection(Orders).set("a1", 1n),
    group.collection(Orders).set("b1", 2),
  ]);
  grant = undefined;
  deepEqual(JSON.parse(await nodes.within(30_000, text)), {
    type: "set",
    key: "a1",
    value: { $bigint: "1" },
    position,
  });
});

scenario(
  "a state machine's command needs `write`, and cannot be part of a request that may be resent",
  async (nodes) => {
    const { group } = await serveOne(nodes);
    const counter = nodes.network("ada").groups.join("counter", { machine: Counter, expect: 1 });
    const { results } = serve(group, { authorize, machines: [counter] });
    const calls = [
      ["counter", "execute", { add: 2 }],
      ["counter", "query", "value"],
    ];
    deepEqual(await results({ calls }, "admin"), [2, 2]);
    deepEqual(await results({ calls }, "shop"), ["not-allowed", 2]);
    deepEqual(await results({ session: SESSION, seq: 1, calls }, "admin"), ["bad-option", 2]);
  },
);
