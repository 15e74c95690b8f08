/**
 * Distinguishes the lock socket of a paused process from that of a dead one.
 *
 * A paused process accepts no connections, so its queue fills up. Linux then reports `EAGAIN`, but macOS and the BSDs
 * report `ECONNREFUSED`, as for a dead process. On those systems the socket's name therefore contains its owner's pid.
 */
import { statSync } from "node:fs";
import { codeOf } from "./file-system.ts";

/** Every version looks for these names, so they must not change. */
export const LOCK_NAME = /^lock-[0-9a-f]{8}\.sock$/;
/** The pid is in the low 22 bits of the name's number. */
const PIDS = 2 ** 22;
const PS = { env: { LC_ALL: "C", TZ: "UTC" }, timeout: 5_000, killSignal: "SIGKILL" } as const;
/** Some file systems round their timestamps. */
const TOLERANCE_MS = 2_000;

/** @param random - 32 bits */
export function lockName(random: number): string {
  const number = process.platform === "linux" ? random : random - (random % PIDS) + (process.pid % PIDS);
  return `lock-${number.toString(16).padStart(8, "0")}.sock`;
}

/**
 * Whether the process that created a socket still exists, although the socket refuses connections. True if in doubt.
 */
export async function isOwnerPaused(path: string): Promise<boolean> {
  if (process.platform === "linux") return false;
  const pid = Number.parseInt(path.slice(path.lastIndexOf("-") + 1), 16) % PIDS;
  if (pid === 0 || !exists(pid)) return false;
  const [, state, started] = /^\s*(\S)\S*\s+(.+)/.exec(await stateAndStartOf(pid).catch(() => "")) ?? [];
  // Without `bigint`, Node 20 and 22 would not resolve symbolic links in the application's next import.
  const socket = statSync(path, { bigint: true, throwIfNoEntry: false });
  if (socket === undefined || state === "Z") return false;
  // Pids are reused, especially after a reboot.
  const isYounger = Date.parse(`${started} UTC`) > Number(socket.mtimeMs) + TOLERANCE_MS;
  return !isYounger;
}

function exists(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch (cause) {
    return codeOf(cause) !== "ESRCH";
  }
}

async function stateAndStartOf(pid: number): Promise<string> {
  const { execFile } = await import("node:child_process");
  return new Promise((resolve) => {
    execFile("/bin/ps", ["-o", "stat=", "-o", "lstart=", "-p", String(pid)], PS, (_, stdout) => resolve(stdout));
  });
}
