// node --import tsx test/released/0.1.0/record.ts BUILD
// Records `messages.json`, `group.json` and `halted.json` with a built checkout of 0.1.0. It never overwrites a recording.
import { mkdtemp, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, relative, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { gzipSync } from "node:zlib";
import type * as Mosaik from "../../../src/index.ts";
import { ENTRIES, FRAMES, HELLO, SNAPSHOT, snapshotOf } from "./samples.ts";
import { HALTED_COMMANDS, RECORDED, RECORDED_COMMANDS, stockOf, ticketsOf } from "./stock.ts";

const build = resolve(process.argv[2] ?? "");
const load = (path: string): Promise<never> => import(pathToFileURL(join(build, "dist", path)).href) as Promise<never>;
const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex");

async function recordMessages(): Promise<object> {
  const frames: typeof import("../../../src/groups/peers/frames.ts") = await load("groups/bonds/frames.js");
  const entries: typeof import("../../../src/groups/log/entry-codec.ts") = await load("groups/entries/entries.js");
  const format: typeof import("../../../src/groups/replica/snapshot-format.ts") = await load(
    "groups/replica/snapshot-format.js",
  );
  const sessions: typeof import("../../../src/groups/log/session-table.ts") = await load("groups/sessions/index.js");
  return {
    hello: hex(frames.encodeHello(HELLO)),
    frames: Object.fromEntries(
      Object.entries(FRAMES).map(([name, frame]) => {
        const { kind, payload } = frames.encodeFrame(frame);
        return [name, { kind, payload: hex(payload) }];
      }),
    ),
    entries: Object.fromEntries(Object.entries(ENTRIES).map(([name, { write }]) => [name, hex(write(entries))])),
    snapshot: hex(snapshotOf(SNAPSHOT, format, sessions)),
  };
}

/** A group of one on disk: its directory after an orderly end, an export, and the receipt of its last command. */
async function recordGroup(): Promise<object> {
  const mosaik: typeof Mosaik = await load("index.js");
  const dataDir = await mkdtemp(join(tmpdir(), "mosaik-record-"));
  const { network: name, group: groupName, secret } = RECORDED;
  const network = await mosaik.Network.create(name, { listen: "127.0.0.1:0", dataDir, secret, logger: false });
  const machine = stockOf(mosaik);
  const group = network.groups.join(groupName, { machine, expect: 1, tuning: { snapshotEveryEntries: 8 } });
  for (const command of RECORDED_COMMANDS) await group.execute(command);
  const exported: Uint8Array[] = [];
  for await (const chunk of group.export()) exported.push(chunk);
  const { peerId } = network;
  await network.close();
  const files = await takeFiles(dataDir);
  return { peerId, files, export: gzipSync(Buffer.concat(exported), { level: 9 }).toString("base64") };
}

/** A group of one that a request halted, for good. */
async function recordHalted(): Promise<object> {
  const mosaik: typeof Mosaik = await load("index.js");
  const dataDir = await mkdtemp(join(tmpdir(), "mosaik-record-"));
  const { network: name, group: groupName, secret } = RECORDED;
  const network = await mosaik.Network.create(name, { listen: "127.0.0.1:0", dataDir, secret, logger: false });
  const group = network.groups.join(groupName, { machine: ticketsOf(mosaik), expect: 1 });
  for (const command of HALTED_COMMANDS.before) await group.execute(command);
  const results = await Promise.allSettled(HALTED_COMMANDS.together.map((command) => group.execute(command)));
  console.log(results.map((result) => (result.status === "rejected" ? result.reason.code : "applied")));
  await network.close();
  return { files: await takeFiles(dataDir) };
}

async function takeFiles(dataDir: string): Promise<Record<string, string>> {
  const files: Record<string, string> = {};
  for (const entry of await readdir(dataDir, { recursive: true, withFileTypes: true })) {
    if (!entry.isFile()) continue;
    const path = join(entry.parentPath, entry.name);
    files[relative(dataDir, path)] = gzipSync(await readFile(path), { level: 9 }).toString("base64");
  }
  await rm(dataDir, { recursive: true });
  return files;
}

const save = (name: string, value: object): Promise<void> =>
  writeFile(join(import.meta.dirname, name), `${JSON.stringify(value, undefined, 2)}\n`, { flag: "wx" });
await save("messages.json", await recordMessages());
await save("group.json", await recordGroup());
await save("halted.json", await recordHalted());
