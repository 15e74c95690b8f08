import { deepEqual, rejects } from "node:assert/strict";
import { it } from "node:test";
import { NetworkHealth } from "../../../src/http/health.ts";
import { withDatabase } from "./kit.ts";
import { byRole, diskOf } from "./member-kit.ts";

it("readiness blames the disk of a member that cannot store, and does not say that it is catching up", () =>
  withDatabase({ migrations: ["CREATE TABLE sales (item BLOB)"] }, async (cluster) => {
    const { 0: leader, 1: first, 2: second } = byRole(cluster);
    const obstacles = () => NetworkHealth.of(first.node.network).obstacles(["shop"]);
    deepEqual(obstacles(), []);
    for (const { node } of [first, second]) diskOf(cluster, node).setRoom(1_000);
    const fill = async (): Promise<never> => {
      for (;;) await leader.db.query("INSERT INTO sales VALUES (zeroblob(100000))");
    };
    await rejects(fill, { code: "outcome-unknown" });
    await rejects(fill, { code: "storage-full" });
    deepEqual(obstacles(), ["group shop cannot write to this node's disk"]);
    for (const { node } of [first, second]) diskOf(cluster, node).setRoom();
    await first.db.when.online();
    deepEqual(obstacles(), []);
  }));
