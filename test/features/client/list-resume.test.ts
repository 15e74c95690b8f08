import { deepEqual } from "node:assert/strict";
import { responseOf, simulatedGateway } from "../../support/gateway.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { Items, serveOne, TOKEN } from "../gateway/kit.ts";
import { openTestedClient } from "./built.ts";

for (const [meanwhile, deleted, expected] of [
  ["nothing is deleted", 0, ["a", "b", "c"]],
  ["a deletion is missed", 1, ["a", "reset", "b", "c"]],
] as const) {
  scenario(`a list's watch that breaks off within one write yields each item once, if ${meanwhile}`, async (nodes) => {
    const { group } = await serveOne(nodes);
    const gateway = simulatedGateway({ group, collections: [Items], token: TOKEN });
    let requests = 0;
    const breakingOnce: typeof fetch = async (url, init) => {
      if (requests === 1) await group.collection(Items).splice(0, deleted);
      const response = await gateway.fetch(url, init);
      if (requests++ > 0) return response;
      const untilC = new TransformStream<Uint8Array, Uint8Array>({
        transform: (chunk, output) => {
          const at = Buffer.from(chunk).indexOf('"c"');
          output.enqueue(at < 0 ? chunk : chunk.subarray(0, at));
          if (at >= 0) output.terminate();
        },
      });
      return responseOf(
        (response.body as ReadableStream).pipeThrough(untilC),
        200,
        Object.fromEntries(response.headers),
      );
    };
    await group.collection(Items).push("a");
    await group.collection(Items).splice(1, 0, ["b", "c"]);
    const client = openTestedClient(nodes.world.env("web"), "http://ada.test", { token: TOKEN, fetch: breakingOnce });
    const seen = [];
    for await (const event of client.collection(Items).watch({ since: 0 })) {
      seen.push(event.type === "insert" ? event.value : event.type);
      if (seen.at(-1) === "c") break;
    }
    deepEqual([seen, requests], [expected, 2]);
  });
}
