/**
 * Gives the identical workers of pm2 or `node:cluster` a port and a directory each.
 *
 * A worker takes the first free *slot*: slot n has the port of `listen` plus 1 + n, and the directory `worker-n`. Any one worker also answers on the
 * port of `listen` itself, so other hosts and the CLI need not know which slots are taken.
 *
 * A reload starts a new worker before it stops the old one. On disk, the new worker must wait for the old one's directory, or the voters would move to
 * slots that the next cold start does not open. In memory there are spare slots, so that the new worker can copy the state while the old one still runs.
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { badOption } from "../env/index.ts";
import { formatAddress, parseAddress } from "../transport/index.ts";
import type { CheckedOptions, CheckedUpdate } from "./options.ts";

const SIGNALS = ["SIGINT", "SIGTERM"] as const;
const PORT_MAX = 65_535;

/** The options of each slot that this process may take, in order of preference. @throws `bad-option` */
export function slotsOf(options: CheckedOptions): readonly CheckedOptions[] {
  const { workers, dataDir, listen } = options;
  if (workers === undefined) return [options];
  if (dataDir !== undefined && existsSync(join(dataDir, "identity"))) {
    const fix = `stop that node, and move the contents into ${join(dataDir, "worker-0")}`;
    throw badOption(
      "workers",
      `needs a \`dataDir\` with one folder per worker, but ${dataDir} belongs to a single node: ${fix}`,
    );
  }
  const instance = pm2Instance();
  // `pm2 scale` adds workers without changing their settings.
  const count = Math.max(workers, (instance ?? 0) + 1) * (dataDir === undefined ? 2 : 1);
  const numbers = Array.from({ length: count }, (_, number) => number);
  const local = listen.replace(/^(0\.0\.0\.0|\[::\]):/, "127.0.0.1:");
  const siblings = [local, ...numbers.map((number) => addressOfSlot("listen", local, number))];
  // pm2 gives a successor the number of its predecessor, so it cannot take a directory that another successor is waiting for.
  return (dataDir === undefined || instance === undefined ? numbers : [instance]).map((number) => {
    const slot = { number, sharedAddress: listen, siblings };
    return {
      ...inSlot(slot, options),
      slot,
      listen: addressOfSlot("listen", listen, number),
      dataDir: dataDir && join(dataDir, `worker-${number}`),
    };
  });
}

/** Adapts `advertise` and `bootstrap`, which are the same for all workers, to one slot. @throws `bad-option` */
export function inSlot<T extends CheckedUpdate>(slot: CheckedOptions["slot"], options: T): T {
  if (slot === undefined) return options;
  return {
    ...options,
    advertise: options.advertise?.map((address) => addressOfSlot("advertise", address, slot.number)),
    // The addresses of a function count as one source, so vacant slots are not reported as unreachable.
    bootstrap: options.bootstrap && [...options.bootstrap, () => slot.siblings],
  };
}

function addressOfSlot(option: string, address: string, number: number): string {
  const { host = "", port = 0 } = parseAddress(address) ?? {};
  if (port + 1 + number > PORT_MAX) throw badOption(option, `must leave a higher port for each worker, got ${address}`);
  return formatAddress(host, port + 1 + number);
}

/** This worker's number in pm2's cluster mode. In fork mode the process may fork workers, which all inherit one number. */
function pm2Instance(): number | undefined {
  const { exec_mode: mode, NODE_APP_INSTANCE: instance = "" } = process.env;
  return mode === "cluster_mode" && /^\d{1,3}$/.test(instance) ? Number(instance) : undefined;
}

/** The workers in this process that are open. */
const open = new Set<{ close(): Promise<void> }>();

/**
 * Closes the node before a signal that the application does not handle ends the process. pm2 stops two workers at a time, and an in-memory group of three
 * survives that only if they give up their votes first.
 */
export function closeBeforeExit(node: { close(): Promise<void>; readonly closed: Promise<unknown> }): void {
  if (open.size === 0) for (const signal of SIGNALS) process.prependOnceListener(signal, onSignal);
  open.add(node);
  void node.closed.then(() => {
    open.delete(node);
    if (open.size === 0) for (const signal of SIGNALS) process.off(signal, onSignal);
  });
}

/** Runs first and is already removed, so listeners that act only when they are the last one, like `signal-exit`, still do. */
function onSignal(signal: NodeJS.Signals): void {
  if (process.listenerCount(signal) > 0) return;
  void Promise.allSettled([...open].map((node) => node.close())).then(() => process.kill(process.pid, signal));
}
