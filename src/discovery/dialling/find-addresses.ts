import { type Env, LIMITS, orAborted, withTimeout } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import type { Address, PeerAddress } from "../../transport/index.ts";
import { type BootstrapAddress, type BootstrapFunction, parseAddresses } from "../options/index.ts";

/** One address that a bootstrap item stands for. */
export interface FoundAddress {
  readonly address: Address;
  /** The peer that must answer there. Undefined: any peer may. */
  readonly id: PeerId | undefined;
}

interface Within {
  readonly signal: AbortSignal;
  readonly timeoutMs: number;
}

export type Resolve = (address: Address, within: Within) => Promise<readonly Address[]>;

/**
 * The time limit for each name that a function returns. A name server that does not answer must not hold up the other
 * names.
 */
const REPORTED_NAME_MS = 2_000;

/** Finds the addresses that a `bootstrap` item stands for now. Calls a function, and looks each host name up. */
export async function findAddresses(
  item: BootstrapAddress | BootstrapFunction,
  { env, resolve, signal, timeoutMs }: Within & { readonly env: Env; readonly resolve: Resolve },
): Promise<readonly FoundAddress[]> {
  const find = async ({ id, addresses }: PeerAddress, withinMs: number): Promise<readonly FoundAddress[]> => {
    const found = await resolve(addresses[0] ?? "", { signal, timeoutMs: withinMs });
    return found.map((address) => ({ address, id }));
  };
  if (typeof item !== "function") return find(item.address, timeoutMs);
  const reported = await answerOf(item, env, { signal, timeoutMs });
  if (reported.length === 0) throw new Error("it returned no address");
  // A name that does not resolve is kept and dialled by name. A peer may be there, so a lone initial member must not
  // treat the list as empty.
  const found = reported.map(({ address }) =>
    find(address, REPORTED_NAME_MS).catch(() => [{ address: address.addresses[0] ?? "", id: address.id }]),
  );
  const all = await Promise.all(found);
  signal.throwIfAborted();
  return all.flat();
}

/** Calls the user's function. It may throw, return no valid address, or never settle. */
async function answerOf(
  ask: BootstrapFunction,
  env: Env,
  { signal, timeoutMs }: Within,
): Promise<readonly BootstrapAddress[]> {
  const reason = (): Error => new Error(`it did not answer within ${timeoutMs / 1_000} s`);
  const reported = await withTimeout(env, { timeoutMs, signal, reason }, (either) =>
    orAborted((async () => ask())(), either),
  );
  const addresses = parseAddresses(reported, "bootstrap");
  if (addresses.length <= LIMITS.bootstrapMax) return addresses;
  throw new Error(`it returned ${addresses.length} addresses, but the limit is ${LIMITS.bootstrapMax}`);
}
