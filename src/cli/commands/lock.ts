import { realEnv, tryWithin } from "../../env/index.ts";
import type { Lease, Network } from "../../index.ts";
import { type CliCall, defineCommand } from "../cli-command.ts";
import { CliFailure } from "../failure.ts";
import { exitCodeOf, runGuarded } from "../guarded-program.ts";
import { asPeer } from "../join-network.ts";
import { openCollections } from "../open-collections.ts";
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
NAME is one of your service's collection groups, or GROUP/COLLECTION to share locks
with the service. This process replicates that group while it runs.
If the lock is lost, the command gets SIGTERM, then SIGKILL before another holder can
acquire it. Exits with the command's code, or 75 if the lock was not free in time.
MOSAIK_TOKEN increases with each acquisition: use it as a fencing token.`,
  example: "mosaik lock shop nightly -- echo done",
  usesNetwork: true,
  options: {
    wait: { type: "string", value: "10s", help: "how long to wait for the lock" },
    lease: { type: "string", value: "15s", help: "how long the lock stays held if this host dies" },
  },
  async run(call) {
    const waitMs = durationMs("wait", call.values.wait) ?? WAIT_MS;
    const leaseMs = durationMs("lease", call.values.lease) ?? LEASE_MS;
    return asPeer(call, {}, async (network) => {
      const lease = await acquire(network, { waitMs, leaseMs }, call);
      const end = await runGuarded(call, {
        lost: lease.signal,
        // `lost` comes after nine tenths of the lease, and others may have the lock after all of it.
        killAfterMs: leaseMs / 20,
        leftMs: () => lease.expiresInMs,
        variables: { MOSAIK_TOKEN: String(lease.token) },
      });
      await lease.release();
      if (end.isCutShort) call.output.note("mosaik: the lock was lost, so the command was stopped");
      const exitCode = exitCodeOf(end);
      if (call.output.isJson) call.output.print({ exitCode, token: lease.token }, "");
      return exitCode;
    });
  },
});

/** @throws `CliFailure`, with `NOT_IN_TIME` if others hold the lock */
async function acquire(
  network: Network,
  { waitMs, leaseMs }: { readonly waitMs: number; readonly leaseMs: number },
  call: Pick<CliCall, "arguments" | "settings" | "signals">,
): Promise<Lease> {
  const { defineLocks } = await import("../../index.ts");
  const { group, collection } = await openCollections(network, call);
  const locks = group.collection(defineLocks(collection ?? COLLECTION));
  const [, key = ""] = call.arguments;
  const limit = { timeoutMs: waitMs, signal: call.signals.asked };
  const lease =
    waitMs === 0
      ? await locks.tryAcquire(key, { signal: limit.signal, leaseMs })
      : await tryWithin(realEnv(), limit, (signal) => locks.acquire(key, { signal, leaseMs }));
  if (lease === undefined) throw new CliFailure(NOT_IN_TIME, "not-in-time", "the lock is held by another process");
  return lease;
}
