import { Resolver } from "node:dns/promises";
import { LIMITS, whenAborted } from "../../env/index.ts";
import { formatAddress, parseAddress } from "../address.ts";
import { type Address, DialError } from "../types.ts";

/**
 * Returns the addresses behind an SRV record (RFC 2782), the lowest priority first. Weights are ignored, because a node
 * tries all of them.
 *
 * @param resolve - resolves one target, given as `host:port`
 * @throws DialError if no target has an address; the reason of `signal`
 */
export async function resolveService(
  name: string,
  signal: AbortSignal,
  resolve: (target: Address) => Promise<readonly Address[]>,
  resolver: Pick<Resolver, "resolveSrv" | "cancel"> = new Resolver({ timeout: 1_000, tries: 2 }),
): Promise<readonly Address[]> {
  signal.throwIfAborted();
  const endListening = whenAborted(signal, () => resolver.cancel());
  const records = await resolver
    .resolveSrv(name)
    .catch((cause: unknown) => {
      signal.throwIfAborted();
      // Only the system's lookup has a search list.
      throw new DialError("unreachable", `${name} has no SRV record; use the fully qualified name`, cause);
    })
    .finally(endListening);
  const targets = records
    .sort((a, b) => a.priority - b.priority)
    .map(({ name: host, port }) => formatAddress(host.toLowerCase(), port))
    .filter((target) => parseAddress(target) !== undefined)
    .slice(0, LIMITS.resolvedAddressesMax);
  // A pod may be gone by the time that its name is looked up.
  const found = await Promise.all(targets.map((target) => resolve(target).catch(() => [])));
  signal.throwIfAborted();
  const addresses = [...new Set(found.flat())].slice(0, LIMITS.resolvedAddressesMax);
  if (addresses.length === 0) throw new DialError("unreachable", `no target of the SRV record ${name} resolves`);
  return addresses;
}
