import { setTimeout as sleep } from "node:timers/promises";
import { type ClusterStatus, clusterStatusOf, type SurveyRoundOptions } from "../../inspection/index.ts";
import { ELECTION, withAdvice } from "../commands/status.ts";
import type { CommandSurvey } from "../inspect-network.ts";
import type { DashboardData } from "./dashboard-data.ts";
import { HistoryCache } from "./history-cache.ts";
import { type PageHistory, pageHistoryOf } from "./history-chart-data.ts";

/** Nodes send their whole event log, so events and history are requested only once in this many surveys. */
const POLLS_PER_HISTORY = 10;

type Inspector = CommandSurvey & Pick<SurveyRoundOptions, "groupSecrets">;

/** Polls a network for the dashboard. */
export class NetworkPoller {
  readonly #about: Pick<DashboardData, "network" | "statusOptions">;
  readonly #inspector: Inspector;
  readonly #signal: AbortSignal;
  #checks = 0;
  #events: ClusterStatus["events"] = [];
  readonly #remembered = new HistoryCache();
  #history: PageHistory | undefined;

  /** @param signal - aborts a survey that is waiting for an election */
  constructor(about: Pick<DashboardData, "network" | "statusOptions">, inspector: Inspector, signal: AbortSignal) {
    this.#about = about;
    this.#inspector = inspector;
    this.#signal = signal;
  }

  /** Must not be called again before it ends. */
  async poll(): Promise<DashboardData> {
    const hasPast = this.#checks++ % POLLS_PER_HISTORY === 0;
    const remembered = this.#remembered;
    const options = hasPast ? { hasEvents: true, historySince: (node: string) => remembered.sinceMs(node) } : {};
    for (let tries = 1; ; tries++) {
      const { surveyor, groupSecrets = [] } = this.#inspector;
      const survey = await surveyor.poll({ ...options, groupSecrets, leftMs: tries > 1 ? surveyor.leftMs : undefined });
      const clusterStatus = withAdvice(clusterStatusOf(survey), survey, this.#inspector.adviceIfRefused);
      if (clusterStatus.events.length > 0) this.#events = clusterStatus.events;
      // Without an answer, the page keeps what it had.
      if (hasPast && survey.reports.length > 0) {
        remembered.add(survey.reports, survey.atMs);
        this.#history = pageHistoryOf(clusterStatus.groups, (group) => remembered.of(group), survey.atMs);
      }
      const isElecting = clusterStatus.groups.some((group) => group.isElecting);
      if (!isElecting || tries >= ELECTION.polls) {
        return { ...this.#about, atMs: survey.atMs, ...clusterStatus, events: this.#events, history: this.#history };
      }
      await sleep(ELECTION.everyMs, undefined, { signal: this.#signal });
    }
  }
}
