import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { SeededRandom } from "../../../src/env/index.ts";
import { BankClients } from "./bank/bank-clients.ts";
import { type BankFindings, countsOfBank, judgeBank } from "./bank/checker.ts";
import { bundle } from "./bundle.ts";
import { Cluster } from "./cluster.ts";
import { Crowd } from "./crowd.ts";
import { countsOfDatabase, judgeDatabase } from "./database/checker.ts";
import { DatabaseClients } from "./database/database-clients.ts";
import { available } from "./faults.ts";
import { HistoryFile } from "./history-file.ts";
import { isRemote, MEMBERS } from "./protocol.ts";
import { SETTLE_MS, Storm } from "./storm.ts";
import { findTools, mountTmpfs, type Tools, unmount } from "./tools.ts";
import { countOf, Tracer } from "./tracer.ts";
import { countsOf, evaluate, type Findings, type Verdict } from "./verdict.ts";

/** Members whose data directory is a small, dedicated file system, if this host can mount one. Their disks fill up. */
const SMALL = { members: [0, 1], mebibytes: 192 } as const;

/** Commands during which the syncs of the members are counted. */
const COUNTED_COMMITS = 50;

export interface TortureOptions {
  readonly minutes: number;
  readonly seed: number;
  readonly historyPath: string | undefined;
  /** Each member runs in a worker thread of its process. */
  readonly isThreaded: boolean;
  readonly tell: (news: { readonly type: string } & Readonly<Record<string, unknown>>) => void;
}

type ScriptPath = (name: "member" | "member-thread" | "client") => string;

/** The folder of a run, with the file systems mounted in it. */
class Ground {
  readonly folder = mkdtempSync(join(tmpdir(), "mosaik-torture-"));
  readonly dataFolders: readonly string[];
  readonly small: readonly number[];

  constructor(canMount: boolean) {
    this.dataFolders = Array.from({ length: MEMBERS }, (_, number) => join(this.folder, `data-${number}`));
    this.small = canMount ? SMALL.members : [];
    for (const [number, folder] of this.dataFolders.entries()) {
      mkdirSync(folder, { mode: 0o700 });
      if (this.small.includes(number)) mountTmpfs(folder, SMALL.mebibytes);
    }
  }

  /** @param isKept - true keeps the folder; the data on mounted file systems are lost in any case */
  clear(isKept: boolean): void {
    for (const number of this.small) unmount(this.dataFolders[number] as string);
    if (!isKept) rmSync(this.folder, { recursive: true, force: true });
  }
}

/** Runs the faults, and then checks without faults that all members are equal and the history is linearizable. */
export async function torture(options: TortureOptions): Promise<Verdict> {
  const tools = await findTools();
  return onGround(options, tools.canMount, (ground, script) => runFaults(options, tools, ground, script));
}

/** Gives a run its folder and its programs. The folder is kept if the run fails. */
export async function onGround<V extends { readonly exitCode: number }>(
  options: Pick<TortureOptions, "tell">,
  canMount: boolean,
  run: (ground: Ground, script: ScriptPath) => Promise<V>,
): Promise<V> {
  const scripts = await bundle();
  const ground = new Ground(canMount);
  let isGood = false;
  // The members end with this process, but mounted file systems would stay.
  const onSignal = (): void => {
    ground.clear(true);
    process.exit(3);
  };
  process.on("SIGINT", onSignal);
  process.on("SIGTERM", onSignal);
  try {
    const verdict = await run(ground, (name) => join(scripts, `${name}.mjs`));
    isGood = verdict.exitCode === 0;
    if (!isGood) options.tell({ type: "kept", folder: ground.folder });
    return verdict;
  } finally {
    ground.clear(!isGood);
    rmSync(scripts, { recursive: true, force: true });
  }
}

async function runFaults(
  { minutes, seed, historyPath, isThreaded, tell }: TortureOptions,
  tools: Tools,
  { folder, dataFolders, small }: Ground,
  script: ScriptPath,
): Promise<Verdict> {
  const history = new HistoryFile(historyPath ?? join(folder, "history.jsonl"));
  const secret = `torture of seed ${seed}`;
  const member = script(isThreaded ? "member-thread" : "member");
  const cluster = await Cluster.start({ script: member, folder, dataFolders, secret });
  let crowd: Crowd | undefined;
  try {
    if (!(await cluster.settled(SETTLE_MS))) throw new Error("the cluster does not form");
    crowd = new Crowd(script("client"), cluster.members, seed, history);
    const bank = await BankClients.start(cluster, new SeededRandom(seed, "bank"));
    const database = new DatabaseClients(cluster, new SeededRandom(seed, "database"));
    const { faults, leftOut } = available(tools);
    const arena = { cluster, random: new SeededRandom(seed, "torture"), small };
    const storm = new Storm({
      arena,
      faults,
      durationMs: minutes * 60_000,
      onFault: (news) => tell({ type: "fault", ...news }),
    });
    await storm.run();
    tell({ type: "peace" });
    await database.stop();
    const peace = await makePeace(cluster, crowd, bank, history, tools);
    // By now all members have been killed once more, together.
    const rows = await database.finish();
    tell({ type: "database", ...countsOfDatabase(rows) });
    if (peace.bank !== undefined) tell({ type: "bank", ...countsOfBank(peace.bank) });
    tell({ type: "remote", ...countsOf(history.operations.filter(({ key }) => isRemote(key))) });
    if (peace.syncs !== undefined) tell({ type: "syncs", ...peace.syncs });
    await cluster.stop();
    const crashes = cluster.members.flatMap((member) => member.crashes);
    const stalls = [...storm.stalls, ...peace.stalls];
    return evaluate({
      minutes,
      operations: history.operations,
      faults: storm.counts,
      leftOut,
      crashes,
      stalls,
      bank: peace.bank && judgeBank(peace.bank, minutes),
      database: judgeDatabase(rows, minutes),
      replicasEqual: peace.replicasEqual,
      syncs: peace.syncs,
    });
  } finally {
    crowd?.end();
    await cluster.end();
    history.close();
  }
}

interface Peace extends Pick<Findings, "stalls" | "replicasEqual" | "syncs"> {
  readonly bank: BankFindings | undefined;
}

/** Waits until all members run and the network is open, stops the clients, and compares the members before and after a restart. */
async function makePeace(
  cluster: Cluster,
  crowd: Crowd,
  bank: BankClients,
  history: HistoryFile,
  tools: Tools,
): Promise<Peace> {
  const isWhole = await cluster.settled(SETTLE_MS);
  await Promise.all([crowd.stop(), bank.stop()]);
  const keys = [...new Set(history.operations.map(({ key }) => key))].sort();
  await crowd.finalReads(keys);
  if (!isWhole) return notWhole(undefined);
  const wereEqual = await areEqual(cluster);
  const found = await bank.finish();
  if (!(await cluster.settled(SETTLE_MS))) return notWhole(found);
  const syncs = tools.canTrace ? await countSyncs(cluster) : undefined;
  return { stalls: [], replicasEqual: wereEqual && (await areEqual(cluster)), syncs, bank: found };
}

function notWhole(bank: BankFindings | undefined): Peace {
  const stalls = [`in peace the cluster was not whole within ${SETTLE_MS} ms`];
  return { stalls, replicasEqual: false, syncs: undefined, bank };
}

async function areEqual({ members }: Cluster): Promise<boolean> {
  const views = await Promise.all(members.map((member) => member.ask({ ask: "view" })));
  const position = Math.max(...views.map((view) => view.position));
  const digests = await Promise.all(members.map((member) => member.ask({ ask: "digest", position }).catch(() => "")));
  return digests[0] !== "" && digests.every((digest) => digest === digests[0]);
}

/** Runs commands one at a time, each applied everywhere before the next one, and counts the syncs of each member meanwhile. */
async function countSyncs({ members }: Cluster): Promise<{ commits: number; members: readonly number[] }> {
  const tracers: Tracer[] = [];
  for (const { pid } of members) tracers.push(await Tracer.countSyncs(pid ?? 0));
  const [first] = members;
  // One command more, since a member that a majority did not need for a commit may sync a moment after it.
  for (let commit = 0; commit <= COUNTED_COMMITS; commit++) {
    await first?.ask({ ask: "pad", count: 1, bytes: 100 });
    const { position } = (await first?.ask({ ask: "view" })) ?? { position: 0 };
    await Promise.all(members.map((member) => member.ask({ ask: "digest", position })));
  }
  const tables = await Promise.all(tracers.map((tracer) => tracer.detach()));
  return { commits: COUNTED_COMMITS, members: tables.map(countOf) };
}
