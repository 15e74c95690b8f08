// Runs inside the source of 0.2.0, started by `../record.ts`, and writes the recordings into the folder that it gets as its argument.
import { deepEqual } from "node:assert/strict";
import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { mock } from "node:test";
import { OPERATIONS } from "../../../src/collections/state/index.ts";
import { FileDisk } from "../../sim/disks/file-disk.ts";
import { Certificate } from "../../support/access/authority.ts";
import type { Nodes } from "../../support/groups/nodes.ts";
import { hex, saverInto } from "../recordings.ts";
import { recordMessages } from "../samples.ts";
import { copyOf, exportOf, type StoredNode, simulated } from "../stored-nodes.ts";
import { CONSTANTS, SAMPLES } from "./messages.ts";
import { fillShop, preconditionsOf, writeNotes } from "./shop.ts";
import { issueTickets } from "./tickets.ts";

/** What a node left behind when it was killed while it held a lock. */
export interface RecordedNode extends StoredNode {
  readonly peerId: string;
  /** The fencing token of the lock. */
  readonly token: number;
  readonly exports: Readonly<Record<"shop" | "notes", Uint8Array>>;
}

async function recordNode(nodes: Nodes, snapshotEveryEntries: number): Promise<RecordedNode> {
  const disk = new FileDisk(nodes.world.random.fork("disk"));
  const network = await nodes.start("ada", { disk });
  const options = { expect: 1, tuning: { snapshotEveryEntries } };
  const notes = network.groups.join("notes", { ...options, machine: preconditionsOf(false) });
  const shop = network.collections.join("shop", options);
  await writeNotes(notes);
  const token = await fillShop(nodes, shop);
  await nodes.sleep(1_000);
  const stored = copyOf(disk);
  const exports = { shop: await exportOf(shop), notes: await exportOf(notes) };
  return { ...stored, peerId: network.peerId, token, exports };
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
const save = saverInto(output);

save("messages", recordMessages(SAMPLES, CONSTANTS));
const writers = OPERATIONS.map((type) => ({ code: type.code, spy: mock.method(type, "write") }));
const log = await simulated((nodes) => recordNode(nodes, 100_000));
const unused = writers.filter(({ spy }) => spy.mock.callCount() === 0).map(({ code }) => code);
deepEqual(unused, [], "the log must contain every operation of collections");
save("stores", { log, snapshot: await simulated((nodes) => recordNode(nodes, 8)) });
save("tickets", await recordTickets());
copyFileSync(join(import.meta.dirname, "../../collections/formats.json"), join(output, "operations.json"));
