import type { NodeReport } from "./node-report.ts";

/** Two nodes that have at least one link through a relay. All three are given by name. */
export interface PictureRelayedLink {
  readonly between: readonly [string, string];
  readonly relay: string;
}

/** The ids of the nodes that relay, including those that did not answer. */
export function relayIds(reports: readonly NodeReport[]): ReadonlySet<string> {
  const all = reports.flatMap((report) => [report, ...report.peers]);
  return new Set(all.filter(({ isRelay }) => isRelay === true).map(({ id }) => id));
}

/** Merges the relayed links that both ends report. @param isShown - whether a node is in the picture */
export function pictureRelayedLinks(
  reports: readonly NodeReport[],
  nameOf: (id: string) => string,
  isShown: (id: string) => boolean,
): readonly PictureRelayedLink[] {
  const links = new Map<string, PictureRelayedLink>();
  for (const { id: by, peers } of reports.filter(({ id }) => isShown(id))) {
    for (const { id, relayedBy = [] } of peers.filter((peer) => isShown(peer.id))) {
      const between = [nameOf(by), nameOf(id)].sort() as [string, string];
      for (const relay of relayedBy.map(nameOf)) links.set(JSON.stringify([between, relay]), { between, relay });
    }
  }
  return [...links].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, link]) => link);
}
