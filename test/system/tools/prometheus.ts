import type { ChildProcess } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { startProgram } from "../../../bench/installed.ts";
import { kill } from "../../support/children.ts";
import { tool } from "./programs.ts";

export interface Sample {
  readonly metric: Readonly<Record<string, string>>;
  readonly value: readonly [number, string];
}

/** A real Prometheus, which looks at a group each second. */
export class Prometheus {
  readonly #server: ChildProcess;
  readonly #url: string;

  /**
   * @param folder - has the alert rules as `mosaik.rules.yml`
   * @param port - a free one
   * @param targets - the addresses where nodes serve their metrics
   * @throws MissingPeer
   */
  constructor(folder: string, port: number, targets: readonly string[]) {
    const config = {
      global: { scrape_interval: "1s", evaluation_interval: "1s" },
      rule_files: ["mosaik.rules.yml"],
      scrape_configs: [{ job_name: "shop", static_configs: [{ targets }] }],
    };
    // JSON is YAML, too.
    writeFileSync(join(folder, "prometheus.yml"), JSON.stringify(config));
    this.#url = `http://127.0.0.1:${port}`;
    this.#server = startProgram(tool("prometheus"), [
      `--config.file=${join(folder, "prometheus.yml")}`,
      `--storage.tsdb.path=${join(folder, "data")}`,
      `--web.listen-address=127.0.0.1:${port}`,
    ]);
  }

  async query(text: string): Promise<readonly Sample[]> {
    const response = await fetch(`${this.#url}/api/v1/query?query=${encodeURIComponent(text)}`);
    const { data, error } = (await response.json()) as { data?: { result: Sample[] }; error?: string };
    if (data === undefined) throw new Error(`${error}: ${text}`);
    return data.result;
  }

  /** The alerts that fire now, each with its group. */
  async firing(): Promise<string> {
    const samples = await this.query('ALERTS{alertstate="firing"}');
    return samples
      .map(({ metric }) => `${metric["alertname"]} ${metric["group"]}`)
      .sort()
      .join(", ");
  }

  /** Reads its files again. */
  reload(): void {
    this.#server.kill("SIGHUP");
  }

  close(): Promise<void> {
    return kill(this.#server);
  }
}
