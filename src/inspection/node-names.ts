import { labelPeers, type NamedPeer } from "../discovery/index.ts";
import { UniqueId } from "../identity/index.ts";
import type { NodeReport, ReportedProblem } from "./node-report-schema.ts";
import type { Survey } from "./survey.ts";

/** Returns a function that gives each node of the survey a display name that no other node has. */
export function nodeNames({ reports, unasked, remembered }: Survey): (id: string) => string {
  const nodes = new Map<string, NamedPeer>();
  const rejected = reports.flatMap(({ admission }) => admission?.notAdmitted ?? []);
  for (const { id, name } of rejected) if (name !== "") nodes.set(id, { id, name, address: undefined });
  // A node's own report comes last, because it is the most recent.
  for (const { id, name, addresses } of [...reports.flatMap(({ peers }) => peers), ...reports]) {
    if (name !== "") nodes.set(id, { id, name, address: addresses[0] });
  }
  // A node that restarted with a new id keeps its plain name, and only its predecessor needs a suffix.
  const replaced = new Set(unasked.filter(({ failure }) => failure === "replaced").map(({ id }) => id));
  const current = labelPeers([...nodes.values()].filter(({ id }) => !replaced.has(id)));
  const all = labelPeers(new Map([...(remembered?.nodes ?? []), ...nodes]).values());
  return (id) => current.get(id) ?? all.get(id) ?? UniqueId.short(id as UniqueId);
}

/** Returns a problem's message with the display name of each peer that `describePeer` has named in it. */
export function withDisplayNames(
  { message, key, group }: ReportedProblem,
  by: NodeReport,
  nameOf: (id: string) => string,
): string {
  const missing = by.groups.find(({ id }) => id === group)?.missingIds ?? [];
  return message.replace(/`([^`]+)` at (\S+:\d+)/g, (text, name: string, address: string) => {
    const ids = [by, ...by.peers]
      .filter((peer) => peer.name === name && peer.addresses.includes(address))
      .map(({ id }) => id);
    // A lost voter and its replacement can have the same name and address.
    const id = ids.find((one) => one === key) ?? ids.find((one) => missing.includes(one)) ?? ids[0];
    return id === undefined ? text : `\`${nameOf(id)}\` at ${address}`;
  });
}
