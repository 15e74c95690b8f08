// A member with 200,000 keys stops, misses changes to 1% of them, and catches up with the custom sync in catalog.ts after the log was compacted.
//
//   node --import tsx examples/state-sync/main.ts
//
// This process writes the data, and starts a second one as the member that falls behind.
import { fork } from "node:child_process";
import { randomBytes, randomInt } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Network } from "mosaik";
import { Catalog } from "./catalog.ts";

const KEYS = 200_000;
const CHANGES = KEYS / 100;
/** The default is 16,384. This makes the group compact its log much sooner. */
const tuning = { snapshotEveryEntries: 100 };

const [role, address = "", folder = "", position = ""] = process.argv.slice(2);
if (role === "member") await follow(address, folder, Number(position));
else await lead();

async function lead(): Promise<void> {
  const dataDir = mkdtempSync(join(tmpdir(), "state-sync-"));
  const network = await Network.create("state-sync", { listen: "127.0.0.1:0" });
  const group = network.groups.join("catalog", { machine: Catalog, expect: 1, tuning });
  /** Runs the other member until it has caught up. */
  const runMember = async (): Promise<void> => {
    const args = ["member", `${network.status().addresses[0]}`, dataDir, `${group.position}`];
    const [exitCode] = await once(fork(`${process.argv[1]}`, args), "exit");
    if (exitCode !== 0) throw new Error(`the member exited with code ${exitCode}`);
  };

  for (let first = 0; first < KEYS; first += 5_000)
    await group.execute({ write: Array.from({ length: 5_000 }, (_, i) => [`product:${first + i}`, newValue()]) });
  await runMember();

  const changed = new Set<string>();
  while (changed.size < CHANGES) changed.add(`product:${randomInt(KEYS)}`);
  const changes = [...changed].map((key, i) => [key, i % 4 === 0 ? null : newValue()] as const);
  for (let first = 0; first < CHANGES; first += 100) await group.execute({ write: changes.slice(first, first + 100) });
  console.log(`the member missed ${CHANGES * 0.75} updates and ${CHANGES * 0.25} deletes`);

  // Empty writes stand in for the traffic that eventually compacts the log of a real group.
  const { commit } = logOf(network);
  while (logOf(network).base.index < commit) {
    await group.execute({ write: [] });
    await network.clock.sleep(1);
  }

  await runMember();
  await network.close();
  rmSync(dataDir, { recursive: true });
}

async function follow(bootstrap: string, dataDir: string, target: number): Promise<void> {
  const ignore = (): void => {};
  const info = (fields: object, message: string): void => {
    if (message !== "the custom state sync succeeded") return;
    const { bytes, snapshotBytes } = fields as { bytes: number; snapshotBytes: number };
    const percent = ((100 * bytes) / snapshotBytes).toFixed(1);
    console.log(`it transferred ${bytes} bytes in both directions, ${percent}% of a snapshot of ${snapshotBytes}`);
  };
  const logger = { debug: ignore, info, warn: console.warn, error: console.error };
  const network = await Network.create("state-sync", {
    listen: "127.0.0.1:0",
    bootstrap: [bootstrap],
    dataDir,
    logger,
  });
  const group = network.groups.join("catalog", { machine: Catalog, leadership: "observer", tuning });
  await group.when.reaches(target);
  console.log(`the member has ${(await group.query("size", { consistency: "weak" })).result} keys`);
  // An observer applies entries before they are on its disk, and would miss more than 1% if it stopped now.
  while (logOf(network).durable < logOf(network).commit) await network.clock.sleep(10);
  await network.close();
}

/** Indexes of the Raft log. Only this demonstration needs them. */
function logOf(network: Network): { base: { index: number }; commit: number; durable: number } {
  return (network.inspect().groups[0] as { raft: ReturnType<typeof logOf> }).raft;
}

function newValue(): string {
  return randomBytes(24).toString("hex");
}
