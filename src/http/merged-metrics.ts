import { UniqueId } from "../identity/index.ts";
import { METRICS } from "../metrics/index.ts";
import type { Network } from "../network/index.ts";

/** The two lines that begin a metric, its name, and its series. Labels hold any character but a line feed. */
const METRIC = /(# HELP (\w+)[^\n]*\n# TYPE[^\n]*\n)((?:\w[^\n]*\n)*)/gy;

/**
 * The metrics of several networks as one text. Prometheus refuses a text that begins a metric twice, so the series of all
 * networks follow one beginning.
 */
export function mergedMetrics(networks: readonly Network[]): string {
  const merged = new Map<string, string>();
  for (const network of networks) {
    // Two nodes of one network have equal labels, apart from their peer.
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
