// Runs inside the source of 0.2.0, started by `../record.ts`, and writes the recordings into the folder that it gets as its argument.
import { deepEqual } from "node:assert/strict";
import { copyFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { mock } from "node:test";
import { OPERATIONS } from "../../../src/collections/state/index.ts";
import { VirtualWorld } from "../../../src/env/index.ts";
import type { Group } from "../../../src/index.ts";
import { Certificate } from "../../access/authority.ts";
import { FileDisk } from "../../disks/file-disk.ts";
import { Nodes } from "../../groups/nodes.ts";
import { hex, packBytes } from "../recordings.ts";
import { inspect } from "./inspection.ts";
import { CONSTANTS, SAMPLES } from "./messages.ts";
import { fillShop, notesOf, writeNotes } from "./shop.ts";
import { issueTickets } from "./tickets.ts";

/** What a node left behind when it was killed while it held a lock. */
export interface RecordedNode {
  readonly identitySeed: string;
  readonly peerId: string;
  /** The fencing token of the lock. */
  readonly token: number;
  readonly files: Readonly<Record<string, Uint8Array>>;
  readonly exports: Readonly<Record<"shop" | "notes", Uint8Array>>;
}

function simulated<T>(run: (nodes: Nodes) => Promise<T>): Promise<T> {
  // The recording takes longer than the ten virtual minutes that a scenario gets.
  const nodes = Object.assign(new Nodes(1), { world: new VirtualWorld({ seed: 1 }) });
  return nodes.world.run(() => run(nodes));
}

async function exportOf(group: Pick<Group, "export">): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [];
  for await (const chunk of group.export()) chunks.push(chunk);
  return Uint8Array.from(Buffer.concat(chunks));
}

async function recordNode(nodes: Nodes, snapshotEveryEntries: number): Promise<RecordedNode> {
  const disk = new FileDisk(nodes.world.random.fork("disk"));
  const network = await nodes.start("ada", { disk });
  const options = { expect: 1, tuning: { snapshotEveryEntries } };
  const notes = network.groups.join("notes", { ...options, machine: notesOf(false) });
  const shop = network.collections.join("shop", options);
  await writeNotes(notes);
  const token = await fillShop(nodes, shop);
  await nodes.sleep(1_000);
  // The files are copied first, because an export takes a snapshot.
  const paths = disk.files.paths().filter((path) => disk.files.bytes(path) !== undefined);
  const files = Object.fromEntries(paths.map((path) => [path, Uint8Array.from(disk.files.bytes(path) as Buffer)]));
  const exports = { shop: await exportOf(shop), notes: await exportOf(notes) };
  return { identitySeed: hex(disk.identitySeed), peerId: network.peerId, token, files, exports };
}

async function recordTickets(): Promise<object> {
  const init = { keyKind: "Ed25519", notBeforeMs: Date.UTC(2025, 0), notAfterMs: Date.UTC(2027, 0) } as const;
  const root = await Certificate.root("throwaway root", init);
  const leaf = await (await root.authority("throwaway intermediate", init)).leaf("orders", init);
  const credentials = {
    root: root.pem,
    chain: leaf.chain.map(({ pem }) => pem).join(""),
    throwawayKey: hex(leaf.key.export({ type: "pkcs8", format: "der" })),
  };
  return { credentials, tickets: await issueTickets(credentials) };
}

const output = process.argv[2] as string;
const save = (name: string, value: object): void =>
  writeFileSync(join(output, `${name}.json`), `${JSON.stringify(value, packBytes, 2)}\n`);

const messages = Object.fromEntries([...SAMPLES].map(([name, sample]) => [name, hex(sample.write())]));
save("messages", { messages, constants: CONSTANTS });
const writers = OPERATIONS.map((type) => ({ code: type.code, spy: mock.method(type, "write") }));
const log = await simulated((nodes) => recordNode(nodes, 100_000));
const unused = writers.filter(({ spy }) => spy.mock.callCount() === 0).map(({ code }) => code);
deepEqual(unused, [], "the log must contain every operation of collections");
save("stores", { log, snapshot: await simulated((nodes) => recordNode(nodes, 8)) });
save("inspection", await simulated(inspect));
save("tickets", await recordTickets());
copyFileSync(join(import.meta.dirname, "../../collections/formats.json"), join(output, "operations.json"));
