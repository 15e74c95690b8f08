// examples/order-book behind nginx, with Chromium on its page. All of it runs on a host that has only loopback.
import { equal } from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import { program } from "../../support/program.ts";
import { Namespaces } from "./namespaces.ts";

test("no order counts twice when the leader is killed, and the page recovers", { timeout: 600_000 }, async (t) => {
  const world = new Namespaces();
  t.after(() => world.close());
  const { options, path } = program("test/system/namespaces/order-book-scenario.ts");
  const child = (await world.host()).spawn(process.execPath, [...options, path], { stdio: ["ignore", 2, 2] });
  equal((await once(child, "exit"))[0], 0);
});
