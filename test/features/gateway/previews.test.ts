import { deepEqual } from "node:assert/strict";
import { simulatedGateway } from "../../support/gateway.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { Jobs, Log, Ranks, Stock, Tags, token } from "../client/setup.ts";
import { voter } from "../queues/setup.ts";
import { Mails, serve } from "./kit.ts";

scenario(
  "a preview applies nothing and respects the grant, and a write's optional fields may be null",
  async (nodes) => {
    const group = await voter(nodes, "member");
    const authorize = () => ({ id: "shop", read: ["tags"], write: ["stock", "ranks"] });
    const gateway = simulatedGateway({ group, collections: [Stock, Tags, Log, Ranks], authorize });
    async function results(...calls: unknown[]): Promise<unknown[]> {
      const init = { body: JSON.stringify({ calls }), headers: { authorization: `Bearer ${token}` } };
      const { answers } = JSON.parse(await (await gateway.fetch("", init)).text());
      return answers.map(({ result, error }: { result: unknown; error?: { code: string } }) => error?.code ?? result);
    }
    const preview = (read: unknown, ...writes: unknown[]) => ["", "transaction", { read, writes }];
    const [get, add] = ["get", "increment"].map((method) => ["stock", method, "tea"]);
    const { position } = await group.collection(Stock).set("tea", 1);
    deepEqual(await results(preview(get, add, add), get), [{ value: 3, position }, 1]);
    deepEqual(await results(preview(["log", "at", 0]), preview(get, ["tags", "add", "a"])), [
      "not-allowed",
      "not-allowed",
    ]);
    const invalid = [
      preview(add),
      preview(["tags", "get", "a"]),
      preview("tea"),
      preview(get, "tea"),
      ["", "transaction", { read: get, checks: [] }],
    ];
    deepEqual(
      await results(...invalid),
      invalid.map(() => "bad-option"),
    );
    deepEqual(group.position, position);
    const nulls = { ttlMs: null, lease: null };
    deepEqual(
      await results(["stock", "set", "tea", null, nulls], get, ["ranks", "deleteRange", { from: null, below: 1 }]),
      [true, null, 0],
    );
    await gateway.close();
  },
);

scenario("a preview reveals nothing about a job in a hidden queue", async (nodes) => {
  const group = await voter(nodes, "member");
  const gateway = serve(group, { collections: [Jobs, Mails], authorize: () => ({ id: "shop", write: ["jobs"] }) });
  await group.collection(Mails).add("secret", { id: "a" });
  const writes = [["jobs", "add", "probe", { id: "b", after: [{ queue: "mails", id: "a" }] }]];
  deepEqual(await gateway.call("", "transaction", { read: ["jobs", "get", "b"], writes }), "not-allowed");
  await gateway.close();
});
