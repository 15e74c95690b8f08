import { setTimeout as sleep } from "node:timers/promises";
import { type Picture, pictureOf } from "../../inspection/index.ts";
import { ELECTION, withAdvice } from "../commands/status.ts";
import type { CommandSurvey } from "../visit-network.ts";
import { type PageHistory, pageHistoryOf } from "./page-history.ts";
import type { PagePicture } from "./page-picture.ts";
import { RememberedHistory } from "./remembered-history.ts";

/** Nodes send their whole event log, so events and history are requested only once in this many surveys. */
const LOOKS_FOR_PAST = 10;

/** Polls a network for the dashboard. */
export class WatchedNetwork {
  readonly #about: Pick<PagePicture, "network" | "statusOptions">;
  readonly #visitor: CommandSurvey;
  readonly #signal: AbortSignal;
  #looks = 0;
  #events: Picture["events"] = [];
  readonly #remembered = new RememberedHistory();
  #history: PageHistory | undefined;

  /** @param signal - aborts a survey that is waiting for an election */
  constructor(about: Pick<PagePicture, "network" | "statusOptions">, visitor: CommandSurvey, signal: AbortSignal) {
    this.#about = about;
    this.#visitor = visitor;
    this.#signal = signal;
  }

  /** Must not be called again before it ends. */
  async look(): Promise<PagePicture> {
    const hasPast = this.#looks++ % LOOKS_FOR_PAST === 0;
    const remembered = this.#remembered;
    const options = hasPast ? { hasEvents: true, historySince: (node: string) => remembered.sinceMs(node) } : {};
    for (let tries = 1; ; tries++) {
      const { surveyor } = this.#visitor;
      const survey = await surveyor.look({ ...options, leftMs: tries > 1 ? surveyor.leftMs : undefined });
      const picture = withAdvice(pictureOf(survey), survey, this.#visitor.adviceIfRefused);
      if (picture.events.length > 0) this.#events = picture.events;
      // Without an answer, the page keeps what it had.
      if (hasPast && survey.reports.length > 0) {
        remembered.add(survey.reports, survey.atMs);
        this.#history = pageHistoryOf(picture.groups, (group) => remembered.of(group), survey.atMs);
      }
      const isElecting = picture.groups.some((group) => group.isElecting);
      if (!isElecting || tries >= ELECTION.looks) {
        return { ...this.#about, atMs: survey.atMs, ...picture, events: this.#events, history: this.#history };
      }
      await sleep(ELECTION.everyMs, undefined, { signal: this.#signal });
    }
  }
}
