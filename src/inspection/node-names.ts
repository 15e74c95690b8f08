import { labelPeers, type NamedPeer } from "../discovery/index.ts";
import { UniqueId } from "../identity/index.ts";
import type { Survey } from "./survey.ts";

/** Returns a function that gives each node of the survey a display name that no other node has. */
export function nodeNames({ reports, unasked }: Survey): (id: string) => string {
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
  const all = labelPeers(nodes.values());
  return (id) => current.get(id) ?? all.get(id) ?? UniqueId.short(id as UniqueId);
}
