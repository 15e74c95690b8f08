import { deepEqual, equal, throws } from "node:assert/strict";
import { it } from "node:test";
import { fetchHandler } from "../../../src/http/index.ts";
import { Network } from "../../../src/index.ts";

it("fetchHandler answers a Request as handler does", async () => {
  await using network = await Network.create("shop", { listen: "127.0.0.1:0", logger: false });
  network.collections.join("web", { expect: 1 });
  await network.when.ready();
  const health = fetchHandler(network);
  const ask = (path: string, method = "GET") => health(new Request(`http://localhost${path}`, { method }));
  const paths = ["/livez", "/readyz?group=web", "/readyz?group=other", "/metrics", "/"];
  deepEqual(
    paths.map((path) => ask(path).status),
    [200, 200, 503, 404, 404],
  );
  equal(fetchHandler(network, { metrics: true })(new Request("http://localhost/metrics")).status, 200);
  equal(ask("/livez", "POST").status, 404);
  const { body, headers } = ask("/livez", "HEAD");
  deepEqual([body, headers.get("content-length"), headers.get("cache-control")], [null, "3", "no-store"]);
  throws(() => health({ method: "GET", url: "/livez" } as never), /use `handler`/);
  throws(() => fetchHandler([]), /`fetchHandler` expects a network/);
});
