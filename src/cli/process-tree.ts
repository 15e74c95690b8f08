import { readdirSync, readFileSync } from "node:fs";

/**
 * Identifies a program and its descendants, except those that start a new session, as daemons do. Without a usable
 * `/proc`, only the program's process group can be found. Plain JSON, because several processes need it.
 */
export interface Family {
  readonly pid: number;
  /** Undefined if the program has a dedicated session, whose members are the family. */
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

/**
 * The variable that lists the marks of all families that a process belongs to. There are several if `mosaik` runs
 * `mosaik`.
 */
const MARKS = "MOSAIK_GUARDS";
/** Only a process blocked on a broken disk survives SIGKILL for longer. */
const KILLED_MS = 500;
const POLL_MS = 20;
const HAS_PROC = hasOwnProc();
/**
 * On Windows, a detached process loses the console. One that is not detached gets Ctrl-C directly, and the system kills
 * it when its parent dies.
 */
export const SHARES_CONSOLE = process.platform === "win32";

/**
 * Whether programs stay in this process's group. Node can only create a process group together with a session, which
 * has no terminal. The descendants must then be found through `/proc`, so this is always false without it.
 */
export function sharesTerminal(): boolean {
  return infoOf(process.pid)?.hasTerminal === true;
}

/**
 * Whether a guard may stay in this process's group. If PID 1 is a script in that group, as in `docker run -t`, its own
 * children cannot be told apart from the program's orphans.
 */
export function canShareTerminal(): boolean {
  return sharesTerminal() && (process.pid === 1 || infoOf(1)?.group !== infoOf(process.pid)?.group);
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
  // A signal for a group also reaches children that are just being started.
  const group = family.shared === undefined ? family.pid : undefined;
  if (group !== undefined) signalGroup(group, signal);
  for (const one of membersOf(family)) if (one.group !== group) send(one.pid, signal);
}

/**
 * Signals only the program's process group. A supervisor puts its workers into other groups so that it decides which
 * signals they get.
 *
 * @param wasForJob - the shared group has received the signal, which missed a program that created its own group, as
 * `timeout` does
 */
export function signalProgram(family: Family | undefined, signal: NodeJS.Signals, wasForJob = false): void {
  if (family === undefined) return;
  if (family.shared === undefined) return void signalGroup(family.pid, signal);
  for (const one of membersOf(family)) {
    const hasReceived = wasForJob && one.group === family.shared.group;
    if (isWithProgram(family, one) && !hasReceived) send(one.pid, signal);
  }
}

/** Signals the members that `signalProgram` leaves out. */
export function signalOutsiders(family: Family | undefined, signal: NodeJS.Signals): void {
  if (family === undefined) return;
  for (const one of membersOf(family)) if (!isWithProgram(family, one)) send(one.pid, signal);
}

function isWithProgram({ pid, shared }: Family, one: ProcessInfo): boolean {
  return one.pid === pid || one.group === pid || one.group === shared?.group;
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
function hasLiving(family: Family): boolean {
  return HAS_PROC ? membersOf(family).length > 0 : signalGroup(family.pid, 0);
}

function membersOf({ pid: program, shared }: Family): readonly ProcessInfo[] {
  const living = livingProcesses();
  if (shared === undefined) return living.filter((one) => one.session === program);
  const { group, session, startTicks, mark } = shared;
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
  const members = new Set(candidates.filter(isMember));
  // The loop also visits the members that it adds.
  for (const { pid } of members)
    for (const one of candidates) if (one.parent === pid && one.session === session) members.add(one);
  return [...members];
}

function marksOf(pid: number): readonly string[] | undefined {
  const variables = readProc(pid, "environ")?.split("\0");
  const variable = variables?.find((one) => one.startsWith(`${MARKS}=`));
  return variable?.slice(MARKS.length + 1).split(" ");
}

function livingProcesses(): readonly ProcessInfo[] {
  if (!HAS_PROC) return [];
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

/**
 * False on other systems than Linux, and if `/proc` belongs to a different PID namespace, where the same ids mean other
 * processes.
 */
function hasOwnProc(): boolean {
  if (process.platform !== "linux") return false;
  try {
    const status = readFileSync("/proc/self/status", "utf8");
    // `NSpid` lists one id per namespace, starting with that of `/proc`. Some sandboxes omit it.
    const ids = /^NSpid:(.*)/m.exec(status) ?? /^Pid:(.*)/m.exec(status);
    return ids?.[1]?.trim() === String(process.pid);
  } catch {
    return false;
  }
}

/** Undefined if the process has exited or belongs to a different user, or without a usable `/proc`. */
function readProc(pid: number, file: string): string | undefined {
  if (!HAS_PROC) return undefined;
  try {
    return readFileSync(`/proc/${pid}/${file}`, "utf8");
  } catch {
    return undefined;
  }
}

/**
 * @param signal - 0 only checks.
 * @returns false if the group is empty
 */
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
