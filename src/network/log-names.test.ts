import { deepEqual } from "node:assert/strict";
import { test } from "node:test";
import { Network } from "./index.ts";

test("the default logger distinguishes nodes with the same name", async (t) => {
  const networks = await Promise.all([1, 2].map(() => Network.create("log-names", { nodeName: "laptop" })));
  t.after(() => Promise.all(networks.map((network) => network.close())));
  const names: unknown[] = [];
  const write = t.mock.method(process.stderr, "write", (line: string, done: () => void) => {
    names.push(JSON.parse(line).node);
    done();
  });
  // An observer warns that this work never runs.
  for (const { groups } of networks) void groups.join("group", { leadership: "observer" }).whileLeader(() => {});
  write.mock.restore();
  deepEqual(
    names,
    networks.map((network) => network.status().addresses[0]?.replace("127.0.0.1", "laptop")),
  );
});
