// The processes of the soak: three members, the client, the backup command and observers.
import { mkdirSync, readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { Child } from "../../support/launcher.ts";
import { send } from "../examples/stock-client.ts";
import type { Details, Phase, ProcessSample, Sample, Usage } from "./sample.ts";

const SLOTS = [0, 1, 2];
/** Each member has a port for each of these. */
const LISTENERS = ["node", "http", "gateway"] as const;
export const PORTS = SLOTS.length * LISTENERS.length;
const START_MS_MAX = 300_000;
const ANSWER_MS_MAX = 60_000;

/** A failure of the service, as opposed to one of the harness. */
export class ServiceFailure extends Error {}

export class Service implements AsyncDisposable {
  readonly #folder: string;
  readonly #project: string;
  readonly #firstPort: number;
  readonly #isSteady: boolean;
  readonly #children = new Set<Child>();
  /** The processes that should be running now. */
  readonly #measured = new Map<string, Child>();
  readonly #restarts = { ok: 0, failed: 0 };
  readonly #observers = { ok: 0, failed: 0 };

  /** @param folder - gets a log file and a subfolder for each process */
  constructor(folder: string, project: string, firstPort: number, isSteady: boolean) {
    this.#folder = folder;
    this.#project = project;
    this.#firstPort = firstPort;
    this.#isSteady = isSteady;
  }

  async start(): Promise<void> {
    await Promise.all(SLOTS.map((slot) => this.#startMember(slot)));
    const urls = (["http", "gateway"] as const).map((kind) => this.#addresses(kind).map((one) => `http://${one}`));
    this.#measured.set("client", this.#spawn("client", "client.js", urls.map(String)));
    // A series keeps at least a day of backups, so its folder is not measured.
    const args = ["backup", "--all", "series", "--every", "10s", "--data-dir", "member-0/data"];
    this.#measured.set("backup", this.#spawn("backup", "node_modules/mosaik/dist/cli.js", args));
  }

  /** Restarts the second and the third member in turn: both gracefully, and then both after a crash. */
  async restart(round: number): Promise<void> {
    // Otherwise the first member would soon lead every group, and never change its role again.
    await send(`http://${this.#addresses("http")[0]}/step-down`, "").catch(() => {});
    const slot = 1 + (round % 2);
    const child = await this.#running(`member-${slot}`);
    this.#measured.delete(`member-${slot}`);
    const isCrash = round % 4 >= 2;
    await this.#enterPhase(isCrash ? "crash" : "graceful", slot);
    child.signal(isCrash ? "SIGKILL" : "SIGTERM");
    await child.endsWithin(ANSWER_MS_MAX);
    await this.#startMember(slot);
    await this.#enterPhase("running", slot);
    this.#restarts[isCrash || (await child.ended) === "exit 0" ? "ok" : "failed"]++;
  }

  /** Runs an observer to its end. Every other one exits without closing its node. */
  async observe(round: number): Promise<void> {
    const child = this.#spawn("observer", "observer.js", [round % 2 === 0 ? "close" : "vanish"]);
    await child.endsWithin(ANSWER_MS_MAX);
    this.#observers[(await child.ended) === "exit 0" ? "ok" : "failed"]++;
  }

  async sample(): Promise<Omit<Sample, "seconds">> {
    const processes: Record<string, ProcessSample> = {};
    const measure = async (name: string): Promise<void> => {
      const child = await this.#running(name);
      const usage = await child.call<Usage & Details>({}, ANSWER_MS_MAX).catch(() => undefined);
      if (usage === undefined) return;
      const sizes = fileSizesIn(join(this.#folder, name));
      const diskBytes = sizes.reduce((sum, bytes) => sum + bytes, 0);
      processes[name] = { pid: child.process.pid, ...usage, diskBytes, files: sizes.length };
    };
    await Promise.all([...this.#measured.keys()].map(measure));
    const log = readFileSync(join(this.#folder, "backup.log"), "utf8");
    const backups = { ok: log.match(/^stored /gm)?.length ?? 0, failed: log.match(/the backup failed/g)?.length ?? 0 };
    return { processes, events: { restarts: { ...this.#restarts }, observers: { ...this.#observers }, backups } };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#children].map((child) => child.kill()));
  }

  async #enterPhase(kind: Phase["kind"], slot: number): Promise<void> {
    const phase: Phase = { kind, url: `http://${this.#addresses("http")[slot]}` };
    await (await this.#running("client")).call({ phase }, ANSWER_MS_MAX);
  }

  async #running(name: string): Promise<Child> {
    const child = this.#measured.get(name) as Child;
    if (!child.isAlive) throw new ServiceFailure(`${name} ended unexpectedly (${await child.ended})`);
    return child;
  }

  #addresses(listener: (typeof LISTENERS)[number]): string[] {
    return SLOTS.map((slot) => `127.0.0.1:${this.#portOf(listener, slot)}`);
  }

  #portOf(listener: (typeof LISTENERS)[number], slot: number): number {
    return this.#firstPort + SLOTS.length * LISTENERS.indexOf(listener) + slot;
  }

  async #startMember(slot: number): Promise<void> {
    const name = `member-${slot}`;
    const child = this.#spawn(name, "member.js", [], {
      MOSAIK_DATA_DIR: `${name}/data`,
      MOSAIK_LISTEN: this.#addresses("node")[slot],
      PORT: `${this.#portOf("http", slot)}`,
      GATEWAY_PORT: `${this.#portOf("gateway", slot)}`,
    });
    await child.message("startup", START_MS_MAX).catch(({ message }: Error) => {
      throw new ServiceFailure(message);
    });
    this.#measured.set(name, child);
  }

  #spawn(name: string, program: string, args: readonly string[], variables: NodeJS.ProcessEnv = {}): Child {
    const env = {
      MOSAIK_BOOTSTRAP: this.#addresses("node").join(),
      MOSAIK_EXPECT: `${SLOTS.length}`,
      MOSAIK_LISTEN: "127.0.0.1:0",
      MOSAIK_SECRET: "a secret for the processes of the soak",
      SOAK_STEADY: `${this.#isSteady}`,
      TMPDIR: join(this.#folder, name),
      ...variables,
    };
    mkdirSync(env.TMPDIR, { recursive: true });
    const options = ["--heapsnapshot-signal=SIGUSR2", "--import", join(this.#project, "probe.js")];
    const output = { file: join(this.#folder, `${name}.log`) };
    const child = Child.node(name, [...options, join(this.#project, program), ...args], {
      cwd: this.#folder,
      env,
      output,
    });
    this.#children.add(child);
    void child.ended.then(() => this.#children.delete(child));
    return child;
  }
}

/** Skips whatever is deleted in the meantime. */
function fileSizesIn(path: string): number[] {
  try {
    const stats = statSync(path);
    return stats.isDirectory() ? readdirSync(path).flatMap((name) => fileSizesIn(join(path, name))) : [stats.size];
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return [];
    throw error;
  }
}
