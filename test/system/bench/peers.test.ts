import { deepEqual, equal, fail, rejects } from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { startEtcdGo } from "../../../bench/etcd.ts";
import { MissingPeer, type Plan } from "../../../bench/harness.ts";
import { Hosts } from "../../../bench/hosts.ts";
import { runIsolated } from "../../../bench/isolated.ts";
import { ETCD_GO, ifAvailable } from "../../../bench/peers.ts";

function withoutPrograms(): void {
  const path = process.env.PATH;
  before(() => {
    process.env.PATH = "";
  });
  after(() => {
    process.env.PATH = path;
  });
}

describe("a baseline that needs a network namespace, on a host without unshare", () => {
  withoutPrograms();

  it("is unavailable, and is neither installed nor started", () =>
    rejects(
      runIsolated(() => fail("it was installed")),
      MissingPeer,
    ));
});

describe("etcd's Go client as a baseline, on a host without Go", () => {
  withoutPrograms();

  function start(peers: Plan["peers"], leaveOut: Plan["leaveOut"] = () => {}) {
    const plan = { repeats: 1, isQuick: true, only: undefined, layouts: [], otherBuild: undefined, peers, leaveOut };
    return ifAvailable(plan, ETCD_GO, () => startEtcdGo(new Hosts({ dist: "dist", profileFolder: undefined })));
  }

  it("is left out, with the reason", async () => {
    const reasons: string[] = [];
    equal(await start(undefined, (reason) => reasons.push(reason)), undefined);
    deepEqual(reasons, ["etcd-go: go was not found: install Go, and add it to the PATH"]);
  });

  it("fails the run if it was asked for by name", () => rejects(start([ETCD_GO]), MissingPeer));
});
