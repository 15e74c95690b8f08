import { equal, ok } from "node:assert/strict";
import { closeSync, copyFileSync, mkdirSync, openSync, rmSync, writeSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { ClusterStatus, ProblemSummary } from "../../../src/inspection/index.ts";
import { freePorts } from "../../support/children.ts";
import { Prometheus } from "../tools/prometheus.ts";
import { mountTmpfs, unmount } from "../torture/tools.ts";
import { Member } from "./member.ts";
import { Views } from "./views.ts";

const ROOT = join(import.meta.dirname, "..", "..", "..");
const SECRET = "a secret for the drill, which is long enough";
const NAMES = ["ada", "bob", "cyd", "dan", "eve"];
const POLL_MS = 100;
const DEADLINE_MS = 60_000;
/** A log may take 64 MiB until a snapshot cuts it, and the next segments are reserved. */
const SMALL_DISK_MIB = 256;
/** The time from a fault until everybody says so. */
const TOLD_MS = { killed: 2_000, frozen: 5_000 };

/** A group of five under the eyes of an operator. */
export class Drill {
  /** What was told too late. */
  readonly late: string[] = [];
  readonly #folder: string;
  readonly #tell: (line: string) => void;
  readonly #startMs = Date.now();
  #members: readonly Member[] = [];
  #views = new Views({});
  #alerts: Prometheus | undefined;
  #smallDisk: string | undefined;
  /** What `mosaik status` last had to complain of, while all should be well. */
  #wrong: readonly string[] = [];

  /** @param tell - takes what happened, a line each */
  constructor(folder: string, tell: (line: string) => void) {
    this.#folder = folder;
    this.#tell = tell;
  }

  /** @throws MissingPeer without Prometheus; the error of the system if this process may not mount a disk */
  async begin(): Promise<void> {
    const [own = 0, ...ports] = await freePorts(1 + 2 * NAMES.length);
    const addresses = ports.slice(0, NAMES.length).map((port) => `127.0.0.1:${port}`);
    const metricsPorts = ports.slice(NAMES.length);
    const smallDisk = join(this.#folder, "eve");
    mkdirSync(smallDisk);
    mountTmpfs(smallDisk, SMALL_DISK_MIB);
    this.#smallDisk = smallDisk;
    process.once("exit", () => unmount(smallDisk));
    copyFileSync(join(ROOT, "observability/mosaik.rules.yml"), join(this.#folder, "mosaik.rules.yml"));
    this.#alerts = new Prometheus(
      this.#folder,
      own,
      metricsPorts.map((port) => `127.0.0.1:${port}`),
    );
    process.env["MOSAIK_SECRET"] = SECRET;
    this.#members = NAMES.map((nodeName, at) => {
      const dataDir = join(this.#folder, nodeName);
      const metricsPort = metricsPorts[at] as number;
      return new Member({
        nodeName,
        dataDir,
        metricsPort,
        listen: addresses[at] as string,
        bootstrap: addresses.join(),
      });
    });
    await Promise.all(this.#members.map((member) => member.start()));
    this.#views = new Views({ MOSAIK_NETWORK: "shop", MOSAIK_BOOTSTRAP: addresses.join() });
    await this.#views.open();
    await this.#isWell("five nodes");
  }

  async end(): Promise<void> {
    this.#views.close();
    for (const member of this.#members) member.thaw();
    await Promise.all([...this.#members.map((member) => member.kill()), this.#alerts?.close()]);
  }

  /** What an operator sees now: the status, and the latest warnings of each node. */
  get scene(): string {
    const warnings = this.#members.flatMap(({ name, warnings: lines }) =>
      lines.slice(-5).map(({ message }) => `${name}: ${message}`),
    );
    return [this.#views.type("mosaik status || true"), ...warnings].join("\n");
  }

  /** Throws at the first thing that is wrong. */
  async run(): Promise<void> {
    const killed = await this.#follower();
    let sinceMs = Date.now();
    await killed.kill();
    await this.#isTold("voter-lost", killed, sinceMs, TOLD_MS.killed);
    await this.#freeze();
    await this.#fillDisk();
    await this.#alert("MosaikVoterMissing", sinceMs, 5 * 60_000);
    await killed.start();
    await this.#isWell("it is started again, as advised");

    const leader = await this.#leader();
    sinceMs = Date.now();
    const lost = await this.#killMajority(leader);
    await this.#isTold("no-quorum", lost[0] as Member, sinceMs, TOLD_MS.killed);
    await this.#alert("MosaikGroupStopped", sinceMs, 30_000);
    await Promise.all(lost.map((member) => member.start()));
    await this.#isWell("they are started again, as advised");

    await this.#recover();
    await this.#remove();
  }

  /** Repeatedly loses the majority permanently, and recovers. */
  async repeatRecovery(times: number): Promise<void> {
    for (let left = times; left > 0; left--) {
      await this.#recover();
      for (const member of this.#members) member.order("go on");
    }
  }

  async #freeze(): Promise<void> {
    const frozen = await this.#follower();
    const sinceMs = Date.now();
    frozen.freeze();
    await this.#isTold("voter-lost", frozen, sinceMs, TOLD_MS.frozen);
    frozen.thaw();
    await this.#isOver("voter-lost", frozen);
  }

  /** The disk is full for longer than its alert waits. */
  async #fillDisk(): Promise<void> {
    const member = this.#members.at(-1) as Member;
    const filler = join(member.options.dataDir, "filler");
    const sinceMs = Date.now();
    fill(filler);
    // The member frees space by compacting its log, and would then recover by itself.
    const refilling = setInterval(fill, POLL_MS, filler);
    try {
      await this.#isTold("storage-full", member, sinceMs, DEADLINE_MS);
      await this.#alert("MosaikDiskFull", sinceMs, 60_000);
    } finally {
      clearInterval(refilling);
    }
    rmSync(filler);
    await this.#isOver("storage-full", member);
  }

  /** Three disks are lost. The other two have every acknowledged write, because nothing was written in the meantime. */
  async #recover(): Promise<void> {
    for (const member of this.#members) member.order("pause");
    await this.#isWell("nobody writes");
    const lost = await this.#killMajority(await this.#leader());
    for (const { options } of lost)
      if (options.dataDir !== this.#smallDisk) rmSync(options.dataDir, { recursive: true });
    const left = this.#members.find((member) => member.isRunning) as Member;
    await this.#until("a majority is missed", async () => (await this.#views.status()).verdict === "down");
    const plan = this.#views.type(`mosaik recover stock --data-dir '${left.options.dataDir}'`, 2);
    const [, advice = ""] = /To proceed, run: (.*)$/m.exec(plan) ?? [];
    this.#say(`typed as advised: ${advice}`);
    this.#say(this.#views.type(advice).trim());
    await Promise.all(lost.map((member) => member.start()));
    await this.#isWell("three nodes came back, with empty disks");
  }

  /** Two of five nodes are lost permanently, and are not replaced at first. */
  async #remove(): Promise<void> {
    const leader = await this.#leader();
    const [left, ...others] = this.#members as [Member, ...Member[]];
    const lost = others.filter((member) => member !== leader && !this.#isSmall(member)).slice(0, 2);
    await Promise.all(lost.map((member) => member.kill()));
    for (const { name, options } of lost) {
      rmSync(options.dataDir, { recursive: true });
      const advice = `mosaik remove stock ${name} --yes stock --data-dir '${left.options.dataDir}'`;
      this.#say(`typed as advised: ${advice}`);
      this.#say(this.#views.type(advice).trim());
    }
    await this.#isWell("the group needs the lost ones no more");
    await Promise.all(lost.map((member) => member.start()));
    await this.#isWell("two nodes came back, with empty disks");
  }

  /** Kills three nodes, and their leader first. */
  async #killMajority(leader: Member): Promise<readonly Member[]> {
    const lost = [leader, ...this.#members.filter((member) => member !== leader && !this.#isSmall(member)).slice(0, 2)];
    await Promise.all(lost.map((member) => member.kill()));
    return lost;
  }

  #isSmall({ options }: Member): boolean {
    return options.dataDir === this.#smallDisk;
  }

  async #leader(): Promise<Member> {
    const isLeader = async (): Promise<Member | undefined> => {
      const { groups } = await this.#views.status();
      return this.#members.find(({ name }) => name === groups[0]?.leader);
    };
    return this.#until("there is a leader", isLeader);
  }

  /** One that runs, and whose disk is large. */
  async #follower(): Promise<Member> {
    const leader = await this.#leader();
    return this.#members.find((one) => one !== leader && one.isRunning && !this.#isSmall(one)) as Member;
  }

  /** `mosaik status`, the page and the log say the same of this node, each in time. */
  async #isTold(code: string, { name }: Member, sinceMs: number, withinMs: number): Promise<void> {
    const find = (problems: readonly ProblemSummary[] = []): string | undefined =>
      problems.find((problem) => problem.code === code && problem.message.includes(name))?.message;
    /** What concerns one node alone has its name before the sentence, and not in its own log. */
    const isAbout = ({ message }: { readonly message: string }, member: Member): boolean =>
      message.includes(name) || member.name === name;
    const first = async (view: string, look: () => Promise<string | undefined> | string | undefined) => {
      let atMs = Date.now();
      const sentence = await this.#until(`${view} tells ${code} of ${name}`, () => {
        atMs = Date.now();
        return look();
      });
      return { view, sentence, afterMs: atMs - sinceMs };
    };
    const log = (): string | undefined =>
      this.#members
        .flatMap((member) => member.warnings.filter((line) => isAbout(line, member)))
        .find((line) => line.atMs >= sinceMs && line.problem === code)?.message;
    const told = await Promise.all([
      first("status", async () => find((await this.#views.status()).problems)),
      first("the page", () => find(this.#views.page?.problems)),
      first("the log", log),
    ]);
    this.#say(told[0].sentence);
    this.#say(`  ${told.map(({ view, afterMs }) => `${view} after ${afterMs} ms`).join(", ")}`);
    for (const { view, sentence, afterMs } of told) {
      equal(sentence.replace(`${name}: `, ""), told[0].sentence.replace(`${name}: `, ""), `${view} says the same`);
      if (afterMs > withinMs)
        this.late.push(`${view} told ${code} of ${name} after ${afterMs} ms, and not ${withinMs}`);
    }
  }

  async #isOver(code: string, { name }: Member): Promise<void> {
    const isThere = ({ problems }: ClusterStatus): boolean =>
      problems.some((problem) => problem.code === code && problem.message.includes(name));
    await this.#until(`${code} of ${name} is over`, async () => !isThere(await this.#views.status()));
    this.#say(`${code} of ${name} is over`);
  }

  /** The alert comes after the wait that it states. */
  async #alert(name: string, sinceMs: number, waitMs: number): Promise<void> {
    const isFiring = async (): Promise<boolean> => (await this.#alerts?.firing())?.includes(name) === true;
    await this.#until(`${name} fires`, isFiring, waitMs + DEADLINE_MS);
    const afterMs = Date.now() - sinceMs;
    this.#say(`${name} fires after ${Math.round(afterMs / 1_000)} s`);
    ok(afterMs >= waitMs, `it has to wait for ${waitMs} ms`);
  }

  /** All is well, in all views. No write is lost that was acknowledged. */
  async #isWell(why: string): Promise<void> {
    const isWell = async (): Promise<boolean> => {
      const { verdict, problems } = await this.#views.status();
      this.#wrong = problems.map(({ message }) => message);
      return verdict === "well";
    };
    await this.#until("all is well", isWell).catch((error: Error) => {
      throw new Error(`${error.message}, but:\n${this.#wrong.join("\n")}`);
    });
    await this.#until("the page says so", () => this.#views.page?.verdict === "well");
    await this.#until("no alert fires", async () => (await this.#alerts?.firing()) === "");
    const acknowledged = this.#members.map((member) => member.acknowledged);
    const counts = await (this.#members[0] as Member).counts();
    this.#members.forEach(({ name }, at) => {
      const [wanted = 0, found = 0] = [acknowledged[at], counts[name]];
      ok(found >= wanted, `${wanted} writes of ${name} were acknowledged, and ${found} are there`);
    });
    const sum = acknowledged.reduce((all, one) => all + one, 0);
    this.#say(`all is well: ${why}. All of ${sum} acknowledged writes are there`);
  }

  async #until<T>(what: string, look: () => Promise<T> | T, withinMs = DEADLINE_MS): Promise<NonNullable<T>> {
    const endMs = Date.now() + withinMs;
    for (;;) {
      const found = await look();
      if (found !== undefined && found !== null && found !== false) return found;
      if (Date.now() > endMs) throw new Error(`not within ${withinMs} ms: ${what}`);
      await sleep(POLL_MS);
    }
  }

  #say(line: string): void {
    const seconds = Math.round((Date.now() - this.#startMs) / 1_000);
    this.#tell(`${String(seconds).padStart(4)} s  ${line}`);
  }
}

/** Writes a file until the disk has no room. */
function fill(path: string): void {
  const file = openSync(path, "a");
  const bytes = Buffer.alloc(64 * 1_024);
  try {
    for (;;) writeSync(file, bytes);
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code !== "ENOSPC") throw cause;
  } finally {
    closeSync(file);
  }
}
