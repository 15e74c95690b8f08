/** How a worker deals with its process manager: pm2's settings, the signals that stop it, and its successor. */
import { connect } from "node:net";
import { type Env, realEnv, SHUTDOWN, type Timer } from "../env/index.ts";
import { parseAddress } from "../transport/index.ts";
import type { CheckedOptions } from "./options.ts";

const SIGNALS = ["SIGINT", "SIGTERM"] as const;
/**
 * `network.close()` may take this long without work to drain, and a worker needs a similar time to start and copy the
 * state on a busy host.
 */
const SAFE_TIMEOUT_MS = 10_000;
const SUCCESSOR_POLL_MS = 100;

export interface Pm2Worker {
  /** Stays the same across reloads. Unlike NODE_APP_INSTANCE, `--update-env` cannot overwrite it. */
  readonly id: string;
  readonly isSuccessor: boolean;
  readonly waitsForReady: boolean;
  readonly listenTimeoutMs: number;
  readonly killTimeoutMs: number;
}

/** Undefined outside pm2's cluster mode. In fork mode the process may fork workers, which all inherit one id. */
export function pm2Worker(): Pm2Worker | undefined {
  const { exec_mode, pm_id: id, restart_time, wait_ready, listen_timeout } = process.env;
  if (exec_mode !== "cluster_mode" || id === undefined) return undefined;
  const { PM2_GRACEFUL_LISTEN_TIMEOUT } = process.env;
  return {
    id,
    isSuccessor: Number(restart_time) > 0,
    waitsForReady: wait_ready === "true",
    listenTimeoutMs: Number(listen_timeout) || Number(PM2_GRACEFUL_LISTEN_TIMEOUT) || 3_000,
    killTimeoutMs: pm2KillTimeoutMs(),
  };
}

function pm2KillTimeoutMs(): number {
  const { kill_timeout, PM2_KILL_TIMEOUT } = process.env;
  return Number(kill_timeout) || Number(PM2_KILL_TIMEOUT) || 1_600;
}

/** Warns if pm2 may stop the old workers before a new one has the state. */
export function warnOfPm2Settings({ workers, dataDir, logger }: CheckedOptions): void {
  const pm2 = pm2Worker();
  if (pm2 === undefined || workers === undefined || dataDir !== undefined) return;
  const { shutdown_with_message, PM2_KILL_USE_MESSAGE } = process.env;
  if (process.platform === "win32" && shutdown_with_message !== "true" && !PM2_KILL_USE_MESSAGE) {
    const text =
      "`pm2 reload` can lose all data of in-memory groups, because on Windows a signal kills a worker immediately";
    logger.warn({}, `${text}. Set \`dataDir\`, or start pm2 with \`--shutdown-with-message\``);
  }
  const unsafe = [
    ...(pm2.waitsForReady ? [] : ["wait_ready is off"]),
    ...(pm2.listenTimeoutMs < SAFE_TIMEOUT_MS ? [`listen_timeout is ${pm2.listenTimeoutMs} ms`] : []),
    ...(pm2.killTimeoutMs < SAFE_TIMEOUT_MS ? [`kill_timeout is ${pm2.killTimeoutMs} ms`] : []),
  ];
  if (unsafe.length === 0) return;
  const fix =
    'Set `dataDir`, or start pm2 with `--wait-ready --listen-timeout 60000 --kill-timeout 35000` and call `process.send("ready")` after `network.when.ready()`';
  logger.warn({}, `\`pm2 reload\` can lose all data of in-memory groups, because ${unsafe.join(", ")}. ${fix}`);
}

/**
 * Keeps the last voter of an in-memory group open while another worker is running, until that one can take over.
 * Without `wait_ready`, pm2 stops a worker as soon as its successor's HTTP server listens, which is usually before the
 * successor has joined any group.
 */
export async function waitForSuccessor(env: Env, others: readonly string[], isLast: () => boolean): Promise<void> {
  const endUs = env.clock.monotonicUs() + SHUTDOWN.drain.successorMs * 1_000;
  while (isLast() && env.clock.monotonicUs() < endUs) {
    if (!(await Promise.all(others.map(isListening))).includes(true)) return;
    await new Promise<void>((resolve) => env.after(SUCCESSOR_POLL_MS, resolve));
  }
}

function isListening(address: string): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ port: 0, ...parseAddress(address), timeout: 1_000 });
    const end = (isOpen: boolean) => (): void => {
      socket.destroy();
      resolve(isOpen);
    };
    socket.on("connect", end(true)).on("error", end(false)).on("timeout", end(false));
  });
}

/** The workers in this process that are open. */
const open = new Set<{ close(): Promise<void> }>();
let isExiting = false;
let shutdownTimer: Timer | undefined;

/**
 * Closes the node before a signal that the application does not handle ends the process. pm2 stops two workers at a
 * time, and an in-memory group of three survives that only if they give up their votes first.
 */
export function closeBeforeExit(node: { close(): Promise<void>; readonly closed: Promise<unknown> }): void {
  if (open.size === 0) for (const signal of SIGNALS) process.prependListener(signal, onSignal);
  if (open.size === 0 && process.env["pm_id"] !== undefined) process.prependListener("message", onMessage);
  open.add(node);
  void node.closed.then(() => {
    open.delete(node);
    if (open.size === 0) stopListening();
  });
}

function stopListening(): void {
  for (const signal of SIGNALS) process.off(signal, onSignal);
  process.off("message", onMessage);
  shutdownTimer?.cancel();
}

/**
 * With `shutdown_with_message`, which Windows needs, pm2 sends a message instead of SIGINT. Another listener may be the
 * application's shutdown, but pm2 adds listeners too. One that names the message is the application's, which gets the
 * whole timeout. With any other, the message counts as SIGINT only if a node is still open when that timeout
 * approaches.
 */
function onMessage(message: unknown): void {
  if (message !== "shutdown") return;
  process.off("message", onMessage);
  if (process.listeners("message").some((listener) => /shutdown/i.test(`${listener.name} ${listener}`))) return;
  const timeoutMs = process.listenerCount("message") > 0 ? pm2KillTimeoutMs() : 0;
  const delayMs = Math.max(timeoutMs / 2, timeoutMs - SAFE_TIMEOUT_MS);
  shutdownTimer = realEnv().after(delayMs, () => process.emit("SIGINT", "SIGINT"));
}

/**
 * Stays registered while the nodes close, because `signal-exit` ends the process as soon as it is the only listener.
 */
function onSignal(signal: NodeJS.Signals): void {
  shutdownTimer?.cancel();
  // The application decides when to exit, or a second signal insists. A listener that acts only when it is the last one
  // must not count this one.
  if (isExiting || process.listenerCount(signal) > 1 + signalExitListeners()) {
    process.off(signal, onSignal);
    if (process.listenerCount(signal) === 0) process.kill(process.pid, signal);
    return;
  }
  isExiting = true;
  void Promise.allSettled([...open].map((node) => node.close())).then(() => {
    isExiting = false;
    stopListening();
    // A signal listener does not keep the process alive, so one that is left might never see a real signal.
    if (!process.emit(signal, signal)) process.kill(process.pid, signal);
  });
}

/**
 * Many packages load `signal-exit`, whose listeners do not mean that the application handles a signal. Versions 3 and 4
 * each publish a count.
 */
function signalExitListeners(): number {
  const emitters: ({ count?: number } | undefined)[] = [
    Reflect.get(process, "__signal_exit_emitter__"),
    Reflect.get(globalThis, Symbol.for("signal-exit emitter")),
  ];
  return emitters.reduce((sum, emitter) => sum + (emitter?.count ?? 0), 0);
}
