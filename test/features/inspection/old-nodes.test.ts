import { deepEqual, rejects } from "node:assert/strict";
import { mock } from "node:test";
import { idOfName, UniqueId } from "../../../src/identity/index.ts";
import { chooseBackupNode } from "../../../src/inspection/choose-backup-node.ts";
import { CollectionReader } from "../../../src/inspection/collection-reader.ts";
import * as inspection from "../../../src/inspection/index.ts";
import { InspectionLink } from "../../../src/inspection/inspection-client.ts";
import { RemoteRecovery } from "../../../src/inspection/remote-recovery.ts";
import { TimerReader } from "../../../src/inspection/timer-reader.ts";
import { type Nodes, scenario } from "../../support/groups/nodes.ts";
import { alarms } from "../groups/timers-kit.ts";
import { connect, NETWORK_SECRET } from "./hidden-groups-kit.ts";
import { timerCommandOf } from "./timers-kit.ts";

/** Starts a group with one timer, whose members report these releases. */
async function startWith(nodes: Nodes, releases: Readonly<Record<string, string>>): Promise<void> {
  const ask = InspectionLink.prototype.askAboutGroups;
  const replaced = mock.method(
    InspectionLink.prototype,
    "askAboutGroups",
    async function (this: InspectionLink, ...args: Parameters<typeof ask>) {
      const report = (await ask.apply(this, args)) as { name: string };
      return { ...report, software: releases[report.name] };
    },
  );
  nodes.onClose(async () => replaced.mock.restore());
  const [names, groups] = [Object.keys(releases), []] as [string[], { execute(command: unknown): Promise<unknown> }[]];
  for (const nodeName of names) {
    const network = await nodes.start(nodeName, { nodeName, secret: NETWORK_SECRET });
    groups.push(network.groups.join("shop", { machine: alarms(), expect: names.length }));
  }
  await groups[0]?.execute({ set: ["a", 600_000] });
}

scenario("a node before 0.13.0 is in the status, and every other request names its release", async (nodes) => {
  await startWith(nodes, { ada: "0.12.0" });
  const { env, surveyor } = await connect(nodes, "10.9.9.9:1", {}, inspection);
  deepEqual(inspection.clusterStatusOf(await surveyor.poll()).nodes[0]?.software, "0.12.0");
  const [group, { signal }] = [idOfName(UniqueId.from("test"), "shop"), new AbortController()];
  const collections = new CollectionReader(env, surveyor, group, undefined);
  deepEqual(await collections.definitions("stock", signal), []);
  for (const request of [
    () => collections.list(true, signal),
    () => new TimerReader(env, surveyor, group, undefined).read({ prefix: "", limit: 1, isCurrent: true }, signal),
    () => chooseBackupNode(surveyor, group, { env, groupSecrets: [], timeoutMs: 1_000, signal }),
  ])
    await rejects(request, {
      failure: "not-read",
      message: /^ada runs mosaik 0\.12\.0, which is too old.*: upgrade it/,
    });
  await rejects(new RemoteRecovery(env, surveyor, group, undefined).choose(signal), /the group has a leader/);
});

for (const release of ["0.13.0", "0.100.0", "1.0.0-rc.1"]) {
  scenario(`a request skips old members, and goes to one that runs ${release}`, async (nodes) => {
    await startWith(nodes, { ada: "0.9.0", bob: "0.12.0", cyd: release });
    deepEqual(await timerCommandOf(nodes)(), ["a"]);
  });
}
