// Runs inside the source of 0.3.0, started by `../record.ts`, and writes the recordings into the folder that it gets as its argument.
import { deepEqual } from "node:assert/strict";
import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { mock } from "node:test";
import { OPERATIONS } from "../../../src/collections/state/index.ts";
import { reportDataFor } from "../../../src/tdx/ticket/format.ts";
import { TestPlatform } from "../../features/tdx/platform.ts";
import { FileDisk } from "../../sim/disks/file-disk.ts";
import { PEER } from "../../support/access/verdicts.ts";
import type { Nodes } from "../../support/groups/nodes.ts";
import { hex, saverInto } from "../recordings.ts";
import { recordMessages } from "../samples.ts";
import { copyOf, exportOf, type StoredNode, simulated } from "../stored-nodes.ts";
import { issueTdxTicket, rendezvousKey } from "./keys.ts";
import { CONSTANTS, SAMPLES } from "./messages.ts";
import { fillOffice, mailOf, secret } from "./office.ts";

/** What a node left behind when it was killed while it ran a job. */
export interface RecordedNode extends StoredNode {
  /** The virtual time at which it was killed. */
  readonly endedMs: number;
  /** The jobs of the queue `mail`, as the node reported them. */
  readonly mail: unknown;
  readonly backup: Uint8Array;
}

export type RecordedKeys = Awaited<ReturnType<typeof recordKeys>>;

async function recordNode(nodes: Nodes, snapshotEveryEntries: number): Promise<RecordedNode> {
  const disk = new FileDisk(nodes.world.random.fork("disk"));
  const network = await nodes.start("ada", { disk, secret });
  const office = network.collections.join("office", { expect: 1, tuning: { snapshotEveryEntries } });
  await fillOffice(nodes, office);
  await nodes.sleep(1_000);
  return { ...copyOf(disk), endedMs: Math.ceil(nodes.nowMs()), mail: mailOf(office), backup: await exportOf(office) };
}

async function recordKeys() {
  const nowMs = Date.UTC(2026, 0);
  const platform = new TestPlatform({ nowMs });
  // Signing needs real randomness, so the quote is made before virtual time starts.
  const quote = platform.quote(reportDataFor(PEER.id, { issuedMs: nowMs, untilMs: nowMs + 3_600_000 }));
  const ticket = await issueTdxTicket(quote);
  const tdx = { ticket, quote: hex(quote), root: platform.root, collateral: await platform.collateral() };
  return { rendezvous: await rendezvousKey(), tdx };
}

const output = process.argv[2] as string;
const save = saverInto(output);

save("messages", recordMessages(SAMPLES, CONSTANTS));
const added = OPERATIONS.filter(({ code }) => code === 6 || (code >= 34 && code <= 57));
const writers = added.map((type) => ({ code: type.code, spy: mock.method(type, "write") }));
const log = await simulated((nodes) => recordNode(nodes, 100_000));
const unused = writers.filter(({ spy }) => spy.mock.callCount() === 0).map(({ code }) => code);
deepEqual(unused, [], "the log must contain every operation that version 2 of collections added");
save("stores", { log, snapshot: await simulated((nodes) => recordNode(nodes, 8)) });
save("keys", await recordKeys());
copyFileSync(join(import.meta.dirname, "../../collections/formats-queues.json"), join(output, "operations.json"));
