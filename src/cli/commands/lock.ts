import { realEnv, tryWithin } from "../../env/index.ts";
import type { Key, Lease, Network } from "../../index.ts";
import { CliFailure } from "../../terminal/index.ts";
import { type CliCall, defineCommand } from "../cli-command.ts";
import { exitCodeOf, runGuarded } from "../guarded-program.ts";
import { asPeer } from "../join-network.ts";
import { KEY_TYPE_OPTION, possibleKeys } from "../key-arguments.ts";
import { checkUse, openCollections } from "../open-collections.ts";
import { durationMs } from "../settings.ts";

const WAIT_MS = 10_000;
const LEASE_MS = 15_000;
/** The exit code `EX_TEMPFAIL` of sysexits: try again later. */
const NOT_IN_TIME = 75;
/** The collection of `mosaik lock GROUP KEY`. */
const COLLECTION = "locks";

export const lock = defineCommand({
  name: "lock",
  parameters: "NAME KEY -- COMMAND",
  summary: "runs a command while holding a distributed lock",
  details: `
NAME is GROUP/COLLECTION, a collection of locks in one of your service's groups. GROUP
is short for GROUP/locks. This process holds a copy of the group's state while it runs.
If the lock is lost, the command gets SIGTERM, then SIGKILL before another holder can
acquire it. Exits with the command's code, or 75 if the lock was not free in time.
MOSAIK_TOKEN increases with each acquisition: use it as a fencing token.
Without --key-type, the KEY 7 locks "7", 7 and 7n, because the service may use any of them.`,
  example: "mosaik lock shop nightly -- echo done",
  usesNetwork: true,
  options: {
    wait: { type: "string", value: "10s", help: "how long to wait for the lock" },
    lease: { type: "string", value: "15s", help: "how long the lock stays held if this host dies" },
    "key-type": KEY_TYPE_OPTION,
  },
  async run(call) {
    const waitMs = durationMs("wait", call.values.wait) ?? WAIT_MS;
    const leaseMs = durationMs("lease", call.values.lease) ?? LEASE_MS;
    const keys = possibleKeys(call.arguments[1] ?? "", call.values["key-type"]);
    return asPeer(call, {}, async (network) => {
      const leases = await acquire(network, keys, { waitMs, leaseMs }, call);
      const token = Math.max(...leases.map((lease) => lease.token));
      const end = await runGuarded(call, {
        lost: AbortSignal.any(leases.map((lease) => lease.signal)),
        // `lost` comes after nine tenths of the lease, and others may have the lock after all of it.
        killAfterMs: leaseMs / 20,
        leftMs: () => Math.min(...leases.map((lease) => lease.expiresInMs)),
        variables: { MOSAIK_TOKEN: String(token) },
      });
      await Promise.all(leases.map((lease) => lease.release()));
      if (end.isCutShort) call.output.note("mosaik: the lock was lost, so the command was stopped");
      const exitCode = exitCodeOf(end);
      if (call.output.isJson) call.output.print({ exitCode, token }, "");
      return exitCode;
    });
  },
});

/**
 * Acquires every key, because the service may take any of them later. All commands use the same order, so they do not
 * deadlock. After a failure, closing the network releases what was acquired.
 *
 * @throws `CliFailure`, with `NOT_IN_TIME` if others hold the lock
 */
async function acquire(
  network: Network,
  keys: readonly Key[],
  { waitMs, leaseMs }: { readonly waitMs: number; readonly leaseMs: number },
  call: Pick<CliCall, "arguments" | "settings" | "signals" | "output">,
): Promise<readonly Lease[]> {
  const { defineLocks } = await import("../../index.ts");
  const { group, collection = COLLECTION } = await openCollections(network, call);
  await checkUse(call, { group: group.name, collection, kind: "locks" });
  const locks = group.collection(defineLocks<Key>(collection));
  const acquireAll = async (signal: AbortSignal): Promise<readonly Lease[] | undefined> => {
    const leases: Lease[] = [];
    for (const key of keys) {
      const lease = await (waitMs === 0
        ? locks.tryAcquire(key, { signal, leaseMs })
        : locks.acquire(key, { signal, leaseMs }));
      if (lease === undefined) return undefined;
      leases.push(lease);
    }
    return leases;
  };
  const limit = { timeoutMs: waitMs, signal: call.signals.asked };
  const leases = await (waitMs === 0 ? acquireAll(limit.signal) : tryWithin(realEnv(), limit, acquireAll));
  if (leases === undefined) throw new CliFailure(NOT_IN_TIME, "not-in-time", "the lock is held by another process");
  return leases;
}
