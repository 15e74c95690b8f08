import { deepEqual } from "node:assert/strict";
import { it } from "node:test";
import { defineService, Network } from "../../../src/index.ts";
import { times } from "./kit.ts";

it("calls a service over TLS, and gets the replies of a network that is closing", async () => {
  const Double = defineService<number, number>("double");
  await using server = await Network.create("services", { listen: "127.0.0.1:0" });
  await using caller = await Network.create("services", {
    listen: "127.0.0.1:0",
    bootstrap: server.status().addresses,
  });
  server.services.serve(Double, async (value) => {
    if (value === 99) void server.close();
    await server.clock.sleep(5);
    return 2 * value;
  });
  const client = caller.services.connect(Double);
  deepEqual(
    await Promise.all(times(100, (index) => client.call(index))),
    times(100, (index) => 2 * index),
  );
});
