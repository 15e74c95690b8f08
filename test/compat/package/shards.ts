// Follows docs/guides/sharding.md with the pack, and keeps posting through a deploy, a kill, new volumes, a moved shard and a restore.
import { deepEqual, equal, ok } from "node:assert/strict";
import { mkdirSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { freePortRange } from "../../support/children.ts";
import { copyProject, installWithNpm } from "./project.ts";
import { Posters } from "./shards-posters.ts";
import { PROCESSES, ShardProcesses } from "./shards-processes.ts";
import type { Trial } from "./trial.ts";

export const SHARDS: Trial = {
  name: "shards",
  needsAllCores: true,
  async run({ folder, pack }) {
    const project = await copyProject("readme", folder);
    await installWithNpm(project, pack);
    await using chat = new ShardProcesses(project, await freePortRange(2 * PROCESSES.length));
    const posters = new Posters(chat);
    try {
      for (const step of [startService, restartEach, killTwo, replaceVolumes, moveShard, restoreService]) {
        const startMs = performance.now();
        await step(chat, posters);
        await posters.checkRooms();
        await chat.untilHealthy();
        const seconds = Math.round((performance.now() - startMs) / 1_000);
        console.log(
          `${step.name} took ${seconds} s: ${posters.acknowledged} posts and ${posters.retries} retries so far`,
        );
      }
    } catch (error) {
      throw new Error(`${chat.readLogs()}\n${(error as Error).stack}`);
    }
  },
};

async function startService(chat: ShardProcesses, posters: Posters): Promise<void> {
  chat.release();
  await chat.start(PROCESSES);
  equal(await chat.follow("curl"), 'null\nnull\n["hello"]\n');
  equal((await fetch(`${chat.urlOf(1)}/?room=lobby`, { method: "PUT" })).status, 400);
  await posters.postDuring(() => posters.untilPostedToAll());
  const { groups } = await chat.untilHealthy();
  equal(groups.filter(({ position }) => position > 0).length, 16, "the test's rooms are in all shards");
}

async function restartEach(chat: ShardProcesses, posters: Posters): Promise<void> {
  const { retries } = posters;
  await posters.postDuring(() => deploy(chat));
  equal(posters.retries, retries, "requests failed during a rolling deploy");
}

function killTwo(chat: ShardProcesses, posters: Posters): Promise<void> {
  return posters.postDuring(async () => {
    await Promise.all([chat.kill(1), chat.kill(5)]);
    await posters.untilPostedToAll();
    await chat.start([1, 5]);
  });
}

/** In the end, no volume of the first set is one that its shards were formed on. */
function replaceVolumes(chat: ShardProcesses, posters: Posters): Promise<void> {
  return posters.postDuring(async () => {
    for (const number of [1, 2, 3]) {
      await (number === 2 ? chat.stop(number) : chat.kill(number));
      replaceVolume(chat, number);
      await chat.start([number]);
    }
  });
}

async function moveShard(chat: ShardProcesses, posters: Posters): Promise<void> {
  await chat.follow("mosaik backup");
  const { retries } = posters;
  await posters.postDuring(async () => {
    chat.release("[...A, ...B]");
    await deploy(chat);
    chat.release("PLACEMENT[3] = B");
    await deploy(chat, (number) => number <= 3 && chat.follow("discard rooms-3", (script) => `n=${number}\n${script}`));
  });
  equal(posters.retries, retries, "requests failed while a shard moved");
  deepEqual(
    PROCESSES.map((number) => readdirSync(join(chat.project, `data/${number}/groups`)).length),
    [7, 7, 7, 9, 9, 9],
  );
}

/** The first set loses its volumes. The second keeps them, with later posts that the restore must undo. */
async function restoreService(chat: ShardProcesses, posters: Posters): Promise<void> {
  await chat.follow("mosaik backup", (script) => script.replace("data/1", "data/1 --except rooms-3"));
  const late = new Posters(chat, "late");
  await late.postDuring(() => late.untilPostedToAll());
  await Promise.all(PROCESSES.map((number) => chat.stop(number)));
  for (const number of [1, 2, 3]) replaceVolume(chat, number);
  ok((await chat.follow("mosaik restore")).includes("rooms-3 at position"));
  await chat.start(PROCESSES);
  await posters.checkRooms();
  await posters.postDuring(() => posters.untilPostedToAll());
}

function replaceVolume({ project }: ShardProcesses, number: number): void {
  const dataDir = join(project, `data/${number}`);
  rmSync(dataDir, { recursive: true });
  mkdirSync(dataDir);
}

async function deploy(chat: ShardProcesses, whileStopped = (_number: number): unknown => undefined): Promise<void> {
  for (const number of PROCESSES) {
    await chat.stop(number);
    await whileStopped(number);
    await chat.start([number]);
  }
}
