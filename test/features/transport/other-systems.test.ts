import { equal, match } from "node:assert/strict";
import os from "node:os";
import { test } from "node:test";
import { silentLogger } from "../../../src/env/index.ts";
import { Network } from "../../../src/index.ts";
import { replaceBuiltin } from "../../support/other-systems.ts";

test("a node that may not list its interfaces has an address, and warns unless it has `advertise`", async (t) => {
  replaceBuiltin(t, os, "networkInterfaces", () => {
    throw new Error("uv_interface_addresses returned Unknown system error 97");
  });
  const warnings: string[] = [];
  const logger = { ...silentLogger, warn: (_: object, message: string) => warnings.push(message) };
  const options = { listen: "0.0.0.0:0", secret: "a secret that only this test uses", logger };
  const count = () => warnings.filter((one) => one.includes("AF_NETLINK")).length;
  await using _advertised = await Network.create("shop", { ...options, advertise: "127.0.0.1:7001" });
  equal(count(), 0);
  await using network = await Network.create("shop", options);
  match(network.status().addresses.join(), /^127\.0\.0\.1:\d+$/);
  equal(count(), 1);
});
