// The backup commands of this version and of 0.8.0, with a real node whose state machine emits jobs.
import { deepEqual, equal, match, ok, rejects } from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, it } from "node:test";
import { deliverJobs, Network } from "../../../src/index.ts";
import { type OperatedNode, performTask } from "../../../src/operate/index.ts";
import { decodeRequest } from "../../../src/operate/messages.ts";
import { freePorts } from "../../support/children.ts";
import { Mails, shop } from "../groups/outbox-kit.ts";
import { SECRET, withClients } from "./backup-client.ts";
import { run } from "./series-kit.ts";

const home = mkdtempSync(join(tmpdir(), "mosaik-emits-"));
const newFolder = (): string => mkdtempSync(join(home, "f"));
const networks: Network[] = [];
after(async () => {
  for (const network of networks) await network.close();
  rmSync(home, { recursive: true, force: true });
});

async function start(dataDir: string) {
  const at = `127.0.0.1:${(await freePorts(1))[0]}`;
  const network = await Network.create("shop", { dataDir, expect: 1, listen: at });
  networks.push(network);
  const [jobs, group] = [network.collections.join("jobs"), network.groups.join("shop", { machine: shop() })];
  deliverJobs(group, jobs, Mails);
  await network.when.ready();
  return { at, group, jobs };
}

for (const route of ["--data-dir", "--at"])
  it(`a continuous backup with ${route} has one job for each command, under load`, async () => {
    const [dataDir, series, newDataDir] = [newFolder(), newFolder(), newFolder()];
    const { at, group } = await start(dataDir);
    let isOver = false;
    const load = (async () => {
      for (let count = 0; !isOver; count++) await group.execute({ mail: `${count}` });
    })();
    const backup = [
      "backup",
      "--all",
      series,
      "--every",
      "2m",
      "--network",
      "shop",
      route,
      route === "--at" ? at : dataDir,
    ];
    const [full, increment] = [await run(backup, {}, () => true), await run(backup, {}, () => true)];
    isOver = true;
    await load;
    match(full.text + increment.text, /^stored a full backup.*\nstored an increment/);
    equal((await run(["restore", "--all", series, "--yes", "shop", "--data-dir", newDataDir])).exitCode, 0);

    const restored = await start(newDataDir);
    const { result: length } = await restored.group.query("count");
    await restored.group.execute({ mail: "last" });
    const values: string[] = [];
    await new Promise<void>((resolve) => {
      restored.jobs
        .collection(Mails)
        .work(({ value }) => (value === "last" ? resolve() : void values.push(value)), { concurrency: 100 });
    });
    ok(length > 0);
    deepEqual(
      values,
      Array.from({ length }, (_, count) => `${count}`),
    );
  });

it("the requests of 0.8.0 get no backup of a state machine with `emits`", () =>
  withClients(async (sim, connect) => {
    const { network } = await sim.node("ada", { secret: SECRET });
    const group = network.groups.join("shop", { machine: shop(), expect: 1 });
    await group.execute({ mail: "ada" });
    const message = /`shop` emits jobs.* upgrade the command/;
    const request = decodeRequest('{"version":1,"task":"backup","group":"shop"}');
    await rejects(
      performTask(network as unknown as OperatedNode, request, new AbortController().signal).next(),
      message,
    );
    const link = await (await connect()).link();
    match(JSON.stringify((await link.backUp({ group: group.id, step: "start" }, undefined)).document), message);
    await rejects(link.backUp({ group: group.id, step: "next" }, undefined));
  }));
