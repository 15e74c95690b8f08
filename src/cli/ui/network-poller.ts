import { setTimeout as sleep } from "node:timers/promises";
import { clusterStatusOf, SurveyMemory, type SurveyRoundOptions } from "../../inspection/index.ts";
import { ELECTION, withAdvice } from "../commands/status.ts";
import { groupsWithProblems } from "../commands/status-text.ts";
import type { CommandSurvey } from "../inspect-network.ts";
import type { DashboardData } from "./dashboard-data.ts";
import { HistoryCache } from "./history-cache.ts";
import { type PageHistory, pageHistoryOf } from "./history-chart-data.ts";
import { commandPartsOf, type PolledNetwork } from "./suggested-commands.ts";

/** Nodes send their whole event log, so events and history are requested only this often. */
const HISTORY_EVERY_MS = 10_000;
/** Few enough to be dialed concurrently. Any node that answers reports the others. */
const RETRIED_MAX = 16;

type Inspector = CommandSurvey & Pick<SurveyRoundOptions, "groupSecrets">;

/** Polls a network for the dashboard. */
export class NetworkPoller {
  readonly #target: PolledNetwork;
  readonly #inspector: Inspector;
  readonly #signal: AbortSignal;
  readonly #memory = new SurveyMemory();
  readonly #points = new HistoryCache();
  #history: PageHistory | undefined;
  /** When events and history are requested next, by `performance.now`. */
  #historyDueMs = 0;
  /** While no node answers: where the last ones were, because the configured node may never return. */
  #addresses: readonly string[] = [];

  /** @param signal - aborts a survey that is waiting for an election */
  constructor(target: PolledNetwork, inspector: Inspector, signal: AbortSignal) {
    this.#target = target;
    this.#inspector = inspector;
    this.#signal = signal;
  }

  /** Must not be called again before it ends. */
  async poll(): Promise<DashboardData> {
    const { surveyor, groupSecrets = [], adviceIfRefused } = this.#inspector;
    const points = this.#points;
    const hasPast = performance.now() >= this.#historyDueMs;
    const options = hasPast ? { hasEvents: true, historySince: (node: string) => points.sinceMs(node) } : {};
    for (let tries = 1; ; tries++) {
      const leftMs = tries > 1 ? surveyor.leftMs : undefined;
      const survey = this.#memory.add(
        await surveyor.poll({ ...options, groupSecrets, leftMs, addresses: this.#addresses }),
      );
      const clusterStatus = withAdvice(clusterStatusOf(survey), survey, adviceIfRefused);
      const lost = survey.reports.length === 0 ? clusterStatus.nodes.filter(({ id }) => id !== null) : [];
      this.#addresses = lost.flatMap(({ address }) => address ?? []).slice(-RETRIED_MAX);
      if (hasPast) {
        if (survey.reports.length > 0) this.#historyDueMs = performance.now() + HISTORY_EVERY_MS;
        points.add(survey.reports, survey.atMs);
        const groups = [...survey.remembered.groups].map(([id, name]) => ({ id, name }));
        const troubled = groupsWithProblems(clusterStatus.problems);
        this.#history = pageHistoryOf(groups, (group) => points.of(group), survey.atMs, troubled);
      }
      if (tries >= ELECTION.polls || !clusterStatus.groups.some((group) => group.isElecting)) {
        const commands = commandPartsOf(this.#target, survey, clusterStatus);
        return {
          network: this.#target.network,
          atMs: survey.atMs,
          ...clusterStatus,
          ...commands,
          history: this.#history,
        };
      }
      await sleep(ELECTION.everyMs, undefined, { signal: this.#signal });
    }
  }
}
