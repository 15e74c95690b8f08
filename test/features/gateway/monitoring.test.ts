// What operators see of a gateway.
import { deepEqual, doesNotMatch, match } from "node:assert/strict";
import { it } from "node:test";
import { defineList } from "../../../src/index.ts";
import { simulatedGateway } from "../../support/gateway.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { expectProblem, expectResolved } from "../../support/groups/problem-kit.ts";
import { runMain } from "../cli/in-process.ts";
import { METRICS_TOKEN, post, SECRET, serveHere, TOKEN, untilReady } from "../cli/serve-kit.ts";

const headers = { authorization: `Bearer ${TOKEN}` };

it("metrics and `status` count a gateway's requests, repeats and sessions", async () => {
  await using server = await serveHere(["map:stock"]);
  await untilReady(server.url);
  const request = { session: TOKEN, seq: 1, calls: [["stock", "increment", "tea"]] };
  for (const token of [TOKEN, TOKEN, TOKEN, "wrong"]) await post(server.url, request, token);
  const watch = await post(server.url, { watch: ["stock", {}] });
  const text = await (
    await fetch(`${server.url}metrics`, { headers: { authorization: `Bearer ${METRICS_TOKEN}` } })
  ).text();
  for (const [name, value] of Object.entries({
    ...{ 'requests_total.*"200"': 4, 'requests_total.*"401"': 1, 'requests_total.*"503"': 0, calls_total: 3 },
    ...{ repeats_total: 2, open_requests: 1, watches: 1, "sessions\\{": 1, sessions_full: 0 },
  }))
    match(text, new RegExp(`^mosaik_gateway_${name}.* ${value}$`, "m"));

  const { stdout } = await runMain(["status", "--json", "--network", "shop", "--at", server.addresses.join()], {
    MOSAIK_SECRET: SECRET,
  });
  const { groups, nodes } = JSON.parse(stdout);
  const { gateways, sessions } = groups[0].collections;
  deepEqual(gateways, [
    { node: nodes[0].name, requests: 5, rejected: 1, calls: 3, repeats: 2, openRequests: 1, watches: 1 },
  ]);
  deepEqual([sessions.count, sessions.isFull], [1, false]);
  await watch.body?.cancel();
});

scenario(
  "sessions-full is reported while new sessions are rejected, and ends when the old ones expire",
  async (nodes) => {
    const network = await nodes.start("ada");
    const group = network.collections.join("shop", { expect: 1 });
    await group.when.online();
    doesNotMatch(network.metrics(), /mosaik_gateway/);
    const Items = defineList<string>("items");
    const { fetch } = simulatedGateway({ group, collections: [Items], token: TOKEN });
    // A session keeps the item that it has removed.
    let reply = "";
    for (let count = 0; count < 80 && !reply.includes("overloaded"); count++) {
      await group.collection(Items).push("x".repeat(1_000_000));
      const body = JSON.stringify({ session: `${TOKEN}-${count}`, seq: 1, calls: [["items", "pop"]] });
      reply = await (await fetch("", { headers, body })).text();
    }
    match(reply, /"overloaded"/);
    await expectProblem(nodes, "ada", "sessions-full", /group `shop`.*: reuse clients/);
    match(network.metrics(), /^mosaik_gateway_sessions_full.* 1$/m);
    await expectResolved(nodes, "ada", "sessions-full", 150_000);
    await group.close();
    doesNotMatch(network.metrics(), /mosaik_gateway/);
  },
  [1],
);
