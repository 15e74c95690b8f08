import { UniqueId } from "../identity/index.ts";
import { METRICS } from "../metrics/index.ts";
import type { Network } from "../network/index.ts";

/** Matches a metric's two header lines, its name and its series. Labels can contain any character except a line feed. */
const METRIC = /(# HELP (\w+)[^\n]*\n# TYPE[^\n]*\n)((?:\w[^\n]*\n)*)/gy;

/**
 * Merges the metrics of several networks. Prometheus rejects output that declares a metric twice, so the series of all
 * networks share one header.
 */
export function mergedMetrics(networks: readonly Network[]): string {
  const merged = new Map<string, string>();
  for (const network of networks) {
    // Two nodes of the same network have identical labels, so they need a `peer` label.
    const isTwice = networks.some((other) => other !== network && other.id === network.id);
    for (const [, begin = "", name = "", series = ""] of network.metrics().matchAll(METRIC)) {
      const isApart = !isTwice || name === METRICS.nodeInfo.name;
      merged.set(name, (merged.get(name) ?? begin) + (isApart ? series : withPeer(series, network)));
    }
  }
  return [...merged.values()].join("");
}

function withPeer(series: string, { peerId }: Network): string {
  const lines = series.split("\n").slice(0, -1);
  return lines.map((line) => `${line.replace("{", `{peer="${UniqueId.short(peerId)}",`)}\n`).join("");
}
