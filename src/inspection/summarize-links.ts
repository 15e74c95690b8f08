import type { NodeReport } from "./node-report-schema.ts";

/** Two nodes that have at least one link through a relay. All three are given by name. */
export interface RelayedLinkSummary {
  readonly between: readonly [string, string];
  readonly relay: string;
}

type PunchedLinkSummary = Pick<RelayedLinkSummary, "between">;

/**
 * Merges the relayed and the punched links that both ends report. An empty list is left out.
 *
 * @param isShown - whether a node is in the status
 */
export function summarizeLinks(
  reports: readonly NodeReport[],
  nameOf: (id: string) => string,
  isShown: (id: string) => boolean,
): { readonly relayedLinks?: readonly RelayedLinkSummary[]; readonly punchedLinks?: readonly PunchedLinkSummary[] } {
  const relayed: RelayedLinkSummary[] = [];
  const punched: PunchedLinkSummary[] = [];
  for (const { id: by, peers } of reports.filter(({ id }) => isShown(id))) {
    for (const { id, relayedBy = [], isPunched } of peers.filter((peer) => isShown(peer.id))) {
      const between = [nameOf(by), nameOf(id)].sort() as [string, string];
      for (const relay of relayedBy.map(nameOf)) relayed.push({ between, relay });
      if (isPunched === true) punched.push({ between });
    }
  }
  return {
    ...(relayed.length > 0 && { relayedLinks: sortedOnce(relayed) }),
    ...(punched.length > 0 && { punchedLinks: sortedOnce(punched) }),
  };
}

function sortedOnce<T extends object>(links: readonly T[]): readonly T[] {
  const byKey = new Map(links.map((link) => [JSON.stringify(Object.values(link)), link]));
  return [...byKey].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, link]) => link);
}
