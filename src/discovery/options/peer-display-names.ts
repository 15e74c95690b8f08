import { UniqueId } from "../../identity/index.ts";

export interface NamedPeer {
  readonly id: string;
  readonly name: string;
  readonly address: string | undefined;
}

/**
 * Display names that tell these peers apart, by id. The default name is the host's, so several peers often share one.
 * They get their port (`web:7001`), or a short id (`web#3fa9c01b2e`) if the ports do not differ either.
 */
export function labelPeers(peers: Iterable<NamedPeer>): ReadonlyMap<string, string> {
  const byName = new Map<string, NamedPeer[]>();
  for (const peer of peers) byName.set(peer.name, [...(byName.get(peer.name) ?? []), peer]);
  const labels = new Map<string, string>();
  for (const [name, sameNamed] of byName) {
    const withPorts = new Set(sameNamed.flatMap((peer) => withPort(peer) ?? []).filter((label) => !byName.has(label)));
    for (const peer of sameNamed) {
      const shortId = UniqueId.short(peer.id as UniqueId);
      if (name === "" || sameNamed.length === 1) labels.set(peer.id, name || shortId);
      else labels.set(peer.id, (withPorts.size === sameNamed.length && withPort(peer)) || `${name}#${shortId}`);
    }
  }
  return labels;
}

/** Whether `labelPeers` could return this label for the peer. Which one it returns depends on the other peers. */
export function isLabelOf(peer: NamedPeer, label: string): boolean {
  return [peer.name, withPort(peer), `${peer.name}#${UniqueId.short(peer.id as UniqueId)}`].includes(label);
}

function withPort({ name, address }: NamedPeer): string | undefined {
  const port = address?.match(/:\d+$/)?.[0];
  return port === undefined ? undefined : `${name}${port}`;
}
