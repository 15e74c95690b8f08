// The six processes of docs/guides/sharding.md. Their code and commands come from that page, and only the ports differ.
import { equal, ok } from "node:assert/strict";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { endOf, spawnNode } from "../../support/children.ts";
import { Child } from "../../support/launcher.ts";
import { ROOT } from "../../support/root.ts";
import { until } from "./recipe-processes.ts";
import { run } from "./run.ts";

export const PROCESSES: readonly number[] = [1, 2, 3, 4, 5, 6];
/** The time that the manual gives a process after SIGTERM. */
const GRACE_MS = 35_000;
const LOG_CHARACTERS_MAX = 2_500;

interface Status {
  readonly verdict: string;
  readonly problems: readonly { readonly code: string; readonly message: string }[];
  readonly groups: readonly { readonly position: number; readonly voters: number }[];
}

export class ShardProcesses implements AsyncDisposable {
  /** The processes that a load balancer would send requests to. */
  readonly ready: Set<number> = new Set();
  /** The requests that a process has yet to answer. */
  readonly pending: Set<Promise<unknown>> = new Set();
  readonly #children = new Map<number, Child>();

  constructor(
    readonly project: string,
    readonly firstPort: number,
  ) {
    writeFileSync(join(project, "start.sh"), this.#withPorts(blockWith("# start.sh")));
  }

  urlOf(number: number): string {
    return `http://${this.#withPorts(`127.0.0.1:808${number}`)}`;
  }

  /** Writes the program for the processes that start from now on. @param change - a text of the block that changes the placement */
  release(change?: string): void {
    const added = change === undefined ? "" : blockWith(change);
    const program = blockWith("// rooms.mts").replace(/^const PLACEMENT.*\n/m, (line) => line + added);
    writeFileSync(join(this.project, "rooms.mts"), program);
  }

  /** Runs the guide's shell block that has this text. @returns its output */
  async follow(text: string, edit = (script: string): string => script): Promise<string> {
    return (await run(this.project, "sh", ["-ec", edit(this.#withPorts(blockWith(text)))])).stdout;
  }

  /** Resolves once they are ready. */
  async start(numbers: readonly number[]): Promise<void> {
    const startOne = async (number: number): Promise<void> => {
      const output = { file: join(this.project, `${number}.log`) };
      const options = { cwd: this.project, env: { PATH: process.env["PATH"] }, output };
      const child = new Child(`process ${number}`, "sh", ["start.sh", `${number}`], options);
      this.#children.set(number, child);
      await until(async () => {
        ok(child.isAlive, `process ${number} exited before it was ready`);
        return (await fetch(`${this.urlOf(number)}/readyz`, { method: "HEAD" }).catch(() => undefined))?.ok === true;
      });
      this.ready.add(number);
    };
    await Promise.all(numbers.map(startOne));
  }

  async stop(number: number): Promise<void> {
    const child = this.#children.get(number) as Child;
    this.ready.delete(number);
    // Drains the process as the manual asks, because a request that is still connecting would find the port closed.
    await Promise.allSettled(this.pending);
    child.signal("SIGTERM");
    await child.endsWithin(GRACE_MS);
    equal(await child.ended, "exit 0", `the shutdown of process ${number}`);
  }

  async kill(number: number): Promise<void> {
    await this.#children.get(number)?.kill();
    this.ready.delete(number);
  }

  /** Waits until each shard has three voters, and no node reports a problem. */
  async untilHealthy(): Promise<Status> {
    const env = { MOSAIK_NETWORK: "chat", MOSAIK_BOOTSTRAP: this.#withPorts("127.0.0.1:7001") };
    let status = {} as Status;
    await until(async () => {
      const command = spawnNode([join(this.project, "node_modules/.bin/mosaik"), "status", "--json"], env);
      status = JSON.parse((await endOf(command)).stdout);
      return (
        status.verdict === "well" && status.problems.length === 0 && status.groups.every(({ voters }) => voters === 3)
      );
    }).catch((error) => {
      throw new Error(`${error}\nthe last status was ${status.verdict}: ${JSON.stringify(status.problems)}`);
    });
    return status;
  }

  readLogs(): string {
    const logs = readdirSync(this.project).filter((name) => name.endsWith(".log"));
    const endOfLog = (name: string): string =>
      readFileSync(join(this.project, name), "utf8").slice(-LOG_CHARACTERS_MAX);
    return logs.map((name) => `${name}:\n${endOfLog(name)}`).join("\n");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(PROCESSES.map((number) => this.kill(number)));
  }

  #withPorts(text: string): string {
    return text.replace(/\b(808|700)(\d)\b/g, (_, kind, number) => {
      return `${this.firstPort - 1 + Number(number) + (kind === "700" ? PROCESSES.length : 0)}`;
    });
  }
}

function blockWith(text: string): string {
  const guide = readFileSync(join(ROOT, "docs/guides/sharding.md"), "utf8");
  const block = [...guide.matchAll(/^ *```\w+\n(.*?)^ *```/gms)].find(([, code]) => code?.includes(text))?.[1];
  ok(block !== undefined, `the guide has no block with "${text}"`);
  return block;
}
