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

test("a node that listens on 0.0.0.0 warns if its host has only IPv6", async (t) => {
  let addresses: readonly string[] = [];
  const interfaceOf = (address: string) => {
    const family = address.includes(":") ? "IPv6" : "IPv4";
    return { address, family, internal: address === "127.0.0.1", scopeid: address.startsWith("fe80:") ? 2 : 0 };
  };
  replaceBuiltin(t, os, "networkInterfaces", () => ({ all: ["127.0.0.1", ...addresses].map(interfaceOf) }));
  const warns = async (listen: string, ...external: string[]) => {
    addresses = external;
    const warnings: string[] = [];
    const logger = { ...silentLogger, warn: (_: object, message: string) => warnings.push(message) };
    const secret = "a secret that only this test uses";
    await using _network = await Network.create("shop", { listen, secret, logger });
    return warnings.some((one) => /has only IPv6 addresses.*use `\[::\]`/.test(one));
  };
  equal(await warns("0.0.0.0:0", "fd00::2"), true);
  equal(await warns("0.0.0.0:0", "fd00::2", "169.254.172.2"), true);
  equal(await warns("0.0.0.0:0", "fd00::2", "10.0.0.2"), false);
  equal(await warns("0.0.0.0:0", "fe80::2"), false);
  equal(await warns("[::]:0", "fd00::2"), false);
});
