import { readdirSync, readFileSync } from "node:fs";

/** Identifies a program and its descendants. Plain JSON, because several processes need it. */
export interface Family {
  readonly pid: number;
  /** Undefined if the program has a dedicated process group, whose members are the family. */
  readonly shared?: SharedGroup | undefined;
}

/** A process group that the family shares with other processes, such as the rest of a pipeline. */
interface SharedGroup extends Pick<ProcessInfo, "group" | "session" | "startTicks"> {
  readonly mark: string;
}

interface ProcessInfo {
  readonly pid: number;
  readonly parent: number;
  readonly group: number;
  readonly session: number;
  readonly hasTerminal: boolean;
  readonly startTicks: number;
  readonly isAlive: boolean;
}

/** The variable that lists the marks of all families that a process belongs to. There are several if `mosaik` runs `mosaik`. */
const MARKS = "MOSAIK_GUARDS";
/** Only a process blocked on a broken disk survives SIGKILL for longer. */
const KILLED_MS = 500;
const POLL_MS = 20;

/**
 * Whether programs stay in this process's group. Node can only create a process group together with a session, which has no terminal.
 * The descendants must then be found through `/proc`, so this is always false on other systems than Linux.
 */
export function sharesTerminal(): boolean {
  return infoOf(process.pid)?.hasTerminal === true;
}

export function markedEnvironment(mark: string): NodeJS.ProcessEnv {
  return { ...process.env, [MARKS]: `${process.env[MARKS] ?? ""} ${mark}`.trim() };
}

/** The family of a child that was just started with `markedEnvironment`, in this process's group. */
export function sharedFamily(pid: number, mark: string): Family {
  // The child may have left the group already.
  const own = infoOf(process.pid) as ProcessInfo;
  const { group, session } = own;
  const { startTicks } = infoOf(pid) ?? own;
  return { pid, shared: { group, session, startTicks, mark } };
}

export function signalFamily(family: Family | undefined, signal: NodeJS.Signals): void {
  if (family === undefined) return;
  if (family.shared === undefined) return void signalGroup(family.pid, signal);
  for (const pid of membersOf(family.pid, family.shared)) send(pid, signal);
}

/** Signals the members that a signal for the shared group has missed, such as `timeout`, which creates its own group. */
export function signalOutsiders(family: Family | undefined, signal: NodeJS.Signals): void {
  if (family?.shared === undefined) return;
  for (const pid of membersOf(family.pid, family.shared))
    if (infoOf(pid)?.group !== family.shared.group) send(pid, signal);
}

/** Sends SIGKILL immediately, and resolves when the family is gone. */
export async function killFamily(family: Family | undefined): Promise<void> {
  // A process may start a child between the search and the signal.
  for (let leftMs = KILLED_MS; leftMs > 0; leftMs -= POLL_MS) {
    signalFamily(family, "SIGKILL");
    if (await isGoneWithin(family, POLL_MS)) return;
  }
}

export async function isGoneWithin(family: Family | undefined, ms: number): Promise<boolean> {
  const endMs = performance.now() + ms;
  while (family !== undefined && hasLiving(family)) {
    if (performance.now() >= endMs) return false;
    await new Promise((resolve) => setTimeout(resolve, POLL_MS));
  }
  return true;
}

/** Zombies do not count, because a container without an init process never reaps them. */
function hasLiving({ pid, shared }: Family): boolean {
  if (shared !== undefined) return membersOf(pid, shared).size > 0;
  if (!signalGroup(pid, 0)) return false;
  return process.platform !== "linux" || livingProcesses().some(({ group }) => group === pid);
}

function membersOf(program: number, { group, session, startTicks, mark }: SharedGroup): ReadonlySet<number> {
  const living = livingProcesses();
  const inSession = living.filter((one) => one.session === session);
  const candidates = living.filter((one) => one.startTicks >= startTicks && one.pid !== process.pid);
  const isMember = (one: ProcessInfo): boolean => {
    if (one.pid === program && one.startTicks === startTicks) return true;
    // The program may have created a group or a session, which then has its id.
    if (one.group === program || one.session === program) return true;
    if (one.session !== session) return false;
    const marks = marksOf(one.pid);
    if (marks !== undefined) return marks.includes(mark);
    // An orphan without marks may be a descendant that cleared its environment, and must not outlive the lock.
    return one.group === group && (one.parent === 1 || !inSession.some(({ pid }) => pid === one.parent));
  };
  const members = new Set(candidates.filter(isMember).map(({ pid }) => pid));
  // The loop also visits the members that it adds.
  for (const member of members) for (const { pid, parent } of candidates) if (parent === member) members.add(pid);
  return members;
}

function marksOf(pid: number): readonly string[] | undefined {
  const variables = readProc(pid, "environ")?.split("\0");
  const variable = variables?.find((one) => one.startsWith(`${MARKS}=`));
  return variable?.slice(MARKS.length + 1).split(" ");
}

function livingProcesses(): readonly ProcessInfo[] {
  const pids = readdirSync("/proc").filter((name) => /^\d+$/.test(name));
  return pids.flatMap((pid) => infoOf(Number(pid)) ?? []).filter(({ isAlive }) => isAlive);
}

function infoOf(pid: number): ProcessInfo | undefined {
  // The program's name, in parentheses, may contain anything.
  const fields = readProc(pid, "stat")
    ?.replace(/^.*\) /s, "")
    .split(" ");
  if (fields === undefined) return undefined;
  const [state, parent, group, session, terminal] = fields;
  const ids = { pid, parent: Number(parent), group: Number(group), session: Number(session) };
  const isAlive = state !== "Z" && state !== "X";
  return { ...ids, hasTerminal: terminal !== "0", startTicks: Number(fields[19]), isAlive };
}

/** Undefined if the process has exited or belongs to a different user, or if this is not Linux. */
function readProc(pid: number, file: string): string | undefined {
  if (process.platform !== "linux") return undefined;
  try {
    return readFileSync(`/proc/${pid}/${file}`, "utf8");
  } catch {
    return undefined;
  }
}

/** @param signal - 0 only checks. @returns false if the group is empty */
function signalGroup(pid: number, signal: NodeJS.Signals | 0): boolean {
  // Windows has no process groups.
  return send(process.platform === "win32" ? pid : -pid, signal);
}

function send(target: number, signal: NodeJS.Signals | 0): boolean {
  try {
    return process.kill(target, signal);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "EPERM";
  }
}
