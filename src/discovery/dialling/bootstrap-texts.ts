import { isError } from "../../env/index.ts";
import { DialError, LinkRefused } from "../../transport/index.ts";
import { CLOSE } from "../../wire/index.ts";
import type { BootstrapItem } from "./bootstrap-items.ts";
import { isRefusedWith } from "./refusals.ts";

export function problemText({ item, text }: BootstrapItem, cause: unknown): string {
  if (isRefusedWith(cause, CLOSE.undecided))
    return `this node and the one at bootstrap address ${text} cannot validate each other's tickets yet: check both nodes for a slow validator or a \`ticket\` problem; this node keeps trying`;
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
export function unreachedText({ sources }: BootstrapItem): string {
  const addresses = [...sources.values()].slice(0, 3).map(({ address }) => address);
  return `it cannot connect to the announced nodes (${addresses.join(", ")}): check their firewalls and \`advertise\`, or start a relay that all nodes can reach`;
}

/** Why a dial failed, for the log and for errors. */
export function describeFailure(cause: unknown): string {
  if (cause instanceof DialError) return `${cause.failure}: ${cause.message}`;
  if (cause instanceof LinkRefused) return `refused with ${cause.close.code} ${cause.close.reason}`;
  return isError(cause) ? cause.message : "unknown";
}
