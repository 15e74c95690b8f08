import type { ChildProcess } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import type { Report } from "./client.ts";
import { type Machine, Machines } from "./machines.ts";

/** A kind of deploy, which changes one machine after the other. */
export interface Plan {
  readonly name: string;
  readonly isDurable: boolean;
  /** A new machine with another address and an empty disk replaces each machine. Otherwise only the process restarts. */
  readonly isReplacement: boolean;
}

export const PLANS: readonly Plan[] = [
  { name: "restart-memory", isDurable: false, isReplacement: false },
  { name: "restart-disk", isDurable: true, isReplacement: false },
  { name: "replace-memory", isDurable: false, isReplacement: true },
  { name: "replace-disk", isDurable: true, isReplacement: true },
];

const MEMBERS = 3;
/** A step that takes longer would need an operator. */
const STEP_MS = 60_000;
const BUILD = fileURLToPath(new URL("../../../dist/index.js", import.meta.url));

interface Member {
  readonly machine: Machine;
  readonly process: ChildProcess;
}

/** Deploys one service so many times, while a client writes. */
export async function deploy(
  plan: Plan,
  times: number,
): Promise<Pick<Report, "acknowledged" | "slowestMs"> & { readonly problems: readonly string[] }> {
  const folder = mkdtempSync(join(tmpdir(), "mosaik-deploys-"));
  const machines = new Machines(folder);
  const live = new Set<ChildProcess>();
  // Members end with this process, but namespaces would stay. npm passes the signal on, and this second one must not interrupt the cleanup.
  const onSignal = (): void => {
    for (const child of live) child.kill("SIGKILL");
    machines.clear();
    rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
    process.exit(1);
  };
  for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, onSignal);
  const start = (machine: Machine, file: string, dataDir?: string): ChildProcess => {
    const program = fileURLToPath(new URL(file, import.meta.url));
    const settings = JSON.stringify({ build: BUILD, dataDir });
    const child = machine.run(["--import", import.meta.resolve("tsx"), program], { SERVICE: settings });
    live.add(child);
    child.once("exit", () => live.delete(child));
    return child;
  };
  const startMember = (machine: Machine): Member => {
    const dataDir = plan.isDurable ? join(folder, machine.address) : undefined;
    return { machine, process: start(machine, "service.ts", dataDir) };
  };
  try {
    // All members start at once, as an orchestrator does it the first time.
    const members = Array.from({ length: MEMBERS }, () => startMember(machines.add()));
    await Promise.all(members.map(({ process }) => said(process, "the first start")));
    const client = start(machines.add(false), "client.ts");
    await said(client, "the client's start");
    for (let deploys = 1; deploys <= times; deploys++) {
      for (const [place, { machine, process }] of members.entries()) {
        process.kill("SIGTERM");
        await within("a member ends", once(process, "exit"));
        if (plan.isReplacement) machines.remove(machine);
        const next = startMember(plan.isReplacement ? machines.add() : machine);
        members[place] = next;
        await said(next.process, `deploy ${deploys}, machine ${place + 1}: ready`);
      }
    }
    const reporting = said(client, "the client's report");
    client.send("end");
    const report = (await reporting) as Report;
    return { ...report, problems: problemsOf(report) };
  } finally {
    for (const signal of ["SIGINT", "SIGTERM"]) process.off(signal, onSignal);
    await Promise.all(
      [...live].map((child) => {
        const exit = once(child, "exit");
        child.kill("SIGKILL");
        return exit;
      }),
    );
    machines.clear();
    rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
  }
}

/** The problems that a user of the service would notice. */
export function problemsOf({ acknowledged, failures, page }: Report): readonly string[] {
  const { upTo = 0, ahead = [], twice = 0 } = page ?? {};
  const held = upTo + ahead.length;
  if (held >= acknowledged && twice === 0) return failures;
  return [...failures, `of ${acknowledged} acknowledged writes ${held} are there, and ${twice} again`];
}

async function said(child: ChildProcess, what: string): Promise<unknown> {
  const ended = once(child, "exit").then(([code, signal]) => {
    throw new Error(`${what}: the process ended with ${signal ?? code}`);
  });
  ended.catch(() => {});
  const [message] = (await within(what, Promise.race([once(child, "message"), ended]))) as [unknown];
  return message;
}

async function within<T>(what: string, step: Promise<T>): Promise<T> {
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise<never>((_, reject) => {
    timer = setTimeout(() => reject(new Error(`not within ${STEP_MS / 1_000} s: ${what}`)), STEP_MS);
  });
  try {
    return await Promise.race([step, late]);
  } finally {
    clearTimeout(timer);
  }
}
