import { deepEqual, equal, rejects } from "node:assert/strict";
import { readFileSync } from "node:fs";
import { mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { gunzipSync } from "node:zlib";
import * as mosaik from "../../../src/index.ts";
import { HALTED_COMMANDS, RECORDED, RECORDED_STATE, stockOf, ticketsOf } from "./stock.ts";

/** A group of one, as 0.1.0 left it: `files` of its data directory, and an export; gzip in Base64. */
const GROUP: { readonly peerId: string; readonly files: Readonly<Record<string, string>>; readonly export: string } =
  JSON.parse(readFileSync(join(import.meta.dirname, "group.json"), "utf8"));
const HALTED: Pick<typeof GROUP, "files"> = JSON.parse(readFileSync(join(import.meta.dirname, "halted.json"), "utf8"));
const unpack = (text: string): Uint8Array => gunzipSync(Buffer.from(text, "base64"));

const machine = stockOf(mosaik);
const { network: name, group: groupName, secret } = RECORDED;
const BARE = { listen: "127.0.0.1:0", secret, logger: false } as const;
/** A restarted voter waits for an election timeout before it campaigns, so that timeout is short. */
const SOLE_VOTER = { expect: 1, tuning: { heartbeatIntervalMs: 25, electionTimeoutMs: 100 } } as const;

async function assertWhole(group: mosaik.Group<typeof machine>, position = 30): Promise<void> {
  deepEqual(await group.query("stock"), { position, result: RECORDED_STATE.stock });
  equal((await group.query("entries")).result, RECORDED_STATE.entries);
  const next = await group.execute({ add: { item: "plums", count: 1 } });
  deepEqual(next, { position: position + 1, result: RECORDED_STATE.total + 1 });
}

async function withFiles(files: typeof GROUP.files, use: (dataDir: string) => Promise<void>): Promise<void> {
  const dataDir = await mkdtemp(join(tmpdir(), "mosaik-released-"));
  try {
    for (const [path, content] of Object.entries(files)) {
      await mkdir(dirname(join(dataDir, path)), { recursive: true });
      await writeFile(join(dataDir, path), unpack(content), { mode: 0o600 });
    }
    await use(dataDir);
  } finally {
    await rm(dataDir, { recursive: true });
  }
}

test("a data directory of 0.1.0 opens whole, with its identity, state and log", () =>
  withFiles(GROUP.files, async (dataDir) => {
    const network = await mosaik.Network.create(name, { ...BARE, dataDir });
    equal(network.peerId, GROUP.peerId);
    await assertWhole(network.groups.join(groupName, { machine, ...SOLE_VOTER }));
    await network.close();
  }));

test("a group that a command halted under 0.1.0 goes on without that command, also with mended code later", () =>
  withFiles(HALTED.files, async (dataDir) => {
    const { before, together } = HALTED_COMMANDS;
    const names = [...before, ...together].flatMap(({ sell }) => ("guest" in sell ? [sell.guest?.name] : []));
    for (const isMended of [false, true]) {
      const network = await mosaik.Network.create(name, { ...BARE, dataDir });
      const group = network.groups.join(groupName, { machine: ticketsOf(mosaik, isMended), ...SOLE_VOTER });
      deepEqual((await group.query("all")).result, { sold: names.length, guests: names });
      names.push("eve");
      equal((await group.execute({ sell: { seat: "2A", guest: { name: "eve" } } })).result, names.length);
      await network.close();
    }
  }));

test("a data directory of 0.1.0 adopts the first state machine that can apply it, and then rejects others", () =>
  withFiles(GROUP.files, async (dataDir) => {
    const { state, commands, queries } = machine;
    const renamed = mosaik.defineMachine("inventory", { state, commands, queries });
    const entriesWith = async (opener: typeof machine): Promise<number> => {
      const network = await mosaik.Network.create(name, { ...BARE, dataDir });
      const group = network.groups.join(groupName, { machine: opener, ...SOLE_VOTER });
      return (await group.query("entries").finally(() => network.close())).result;
    };
    const unrelated = mosaik.defineMachine("unrelated", { state, commands: {}, queries }) as never;
    await rejects(entriesWith(unrelated), { code: "machine-failed", message: /does not define it/ });
    equal(await entriesWith(renamed), RECORDED_STATE.entries);
    await rejects(entriesWith(machine), { code: "machine-failed", message: /`previousNames: \["inventory"\]`/ });
    equal(await entriesWith(renamed), RECORDED_STATE.entries);
  }));

test("an export of 0.1.0 makes a group", async () => {
  const network = await mosaik.Network.create(name, BARE);
  const group = network.groups.join(groupName, { machine, expect: 1, from: [unpack(GROUP.export)] });
  await group.when.online();
  await assertWhole(group, group.position);
  await network.close();
});
