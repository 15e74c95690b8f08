import { deepEqual, equal, throws } from "node:assert/strict";
import { test } from "node:test";
import { NodeSettings } from "../settings/index.ts";
import { isDeployed } from "./deployed.ts";

test("a node is deployed in production, or if it listens beyond loopback", () => {
  for (const nodeEnv of ["production", "Production ", '"production"'])
    equal(isDeployed({ listen: "127.0.0.1:0" }, nodeEnv), true, nodeEnv);
  for (const listen of ["0.0.0.0:7000", "[::]:0", "10.0.0.1:7000", "web-1:7000"])
    equal(isDeployed({ listen }, "test"), true, listen);
});

test("a node on loopback is not deployed outside production", () => {
  for (const listen of ["127.0.0.1:0", "127.0.0.2:7000", "[::1]:7000", "localhost:7000"])
    for (const nodeEnv of [undefined, "", "development", "test"]) equal(isDeployed({ listen }, nodeEnv), false, listen);
});

test("MOSAIK_ACCEPT_HISTORY has one number for each group", () => {
  const parse = (MOSAIK_ACCEPT_HISTORY: string) => new NodeSettings({ MOSAIK_ACCEPT_HISTORY }).parseAcceptHistory();
  deepEqual(["", "7", "7, 123456789"].map(parse), [undefined, [7], [7, 123_456_789]]);
  for (const text of ["true", "7,", "-1"]) throws(() => parse(text), /must be the number from the problem/);
});
