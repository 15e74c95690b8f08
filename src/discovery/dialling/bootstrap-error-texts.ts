import { isError } from "../../env/index.ts";
import { DialError, isLoopbackAddress, LinkRefused } from "../../transport/index.ts";
import { CLOSE } from "../../wire/index.ts";
import { isRendezvous } from "../options/index.ts";
import type { BootstrapItem } from "./bootstrap-items.ts";
import { isRefusedWith } from "./retry-after-rejection.ts";

export function problemText({ item, text }: BootstrapItem, cause: unknown): string {
  if (isRefusedWith(cause, CLOSE.undecided))
    return `this node and the one at bootstrap address ${text} cannot validate each other's tickets yet: check both nodes for a slow validator or a \`ticket\` problem; this node keeps trying`;
  const node = `the node at ${typeof item === "function" ? "an address from the `bootstrap` function" : `bootstrap address ${text}`}`;
  if (isRefusedWith(cause, CLOSE.invalidProof))
    return `${node} has a different \`secret\`: use the same value on both nodes, or fix \`bootstrap\`; this node keeps trying`;
  if (isRefusedWith(cause, CLOSE.differentNetwork))
    return `${node} is in a different network: use the same network name on both nodes, or fix \`bootstrap\`; this node keeps trying`;
  return typeof item === "function"
    ? `the \`bootstrap\` function returned no reachable address (${describeFailure(cause)}): fix it, or start a node at an address that it returns; this node keeps trying`
    : `bootstrap address ${text} cannot be reached (${describeFailure(cause)}): start a node there, or fix \`bootstrap\`; this node keeps trying`;
}

export function withoutListenText({ item, text }: BootstrapItem, cause: unknown): string {
  const what =
    typeof item === "function"
      ? "the `bootstrap` function returned no reachable address"
      : `bootstrap address ${text} cannot be reached`;
  const fix =
    "if this node is one of those in `bootstrap`, set `listen` (MOSAIK_LISTEN with `Network.fromEnv`) to its address; otherwise start a node there, or fix `bootstrap`";
  return `${what} (${describeFailure(cause)}), and this node listens on a random port: ${fix}; this node keeps trying`;
}

/** For a search that has found nodes, but cannot connect to any. */
export function unreachedText({ item, sources }: BootstrapItem): string {
  const all = [...new Set([...sources.values()].map(({ address }) => address))];
  const remote = all.filter((address) => !isLoopbackAddress(address));
  const what = `it cannot connect to the announced nodes (${(remote.length > 0 ? remote : all).slice(0, 3).join(", ")})`;
  const relay = "or start a relay that all nodes can reach";
  if (!isRendezvous(item) || item.kind !== "dht") return `${what}: check their firewalls, ${relay}`;
  const crashed =
    "If they have crashed, their records last up to 10 minutes; a node that restarts with `dataDir` does not wait for its own";
  return `${what}: if they are running, check their firewalls and \`advertise\`, ${relay}. ${crashed}`;
}

/** Why a dial failed, for the log and for errors. */
export function describeFailure(cause: unknown): string {
  if (cause instanceof DialError) return `${cause.failure}: ${cause.message}`;
  if (cause instanceof LinkRefused) return `refused with ${cause.close.code} ${cause.close.reason}`;
  return isError(cause) ? cause.message : "unknown";
}
