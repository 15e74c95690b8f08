import { deepEqual, equal } from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import type { DashboardData } from "../dashboard-data.ts";
import { PageServer } from "../page-server.ts";
import { follow, type PageState } from "./follow-updates.ts";

const WELL = { network: "shop", networkOptions: "", verdict: "well", summary: "healthy" } as const;
const NOTHING = { problems: [], notes: [], groups: [], nodes: [], streams: [], services: [], events: [] } as const;

/** What the feed uses of a browser. */
class Tab extends EventTarget {
  hidden = false;

  show(isShown: boolean): void {
    this.hidden = !isShown;
    this.dispatchEvent(new Event("visibilitychange"));
  }
}

describe("the updates of an open page", () => {
  const { fetch } = globalThis;
  let server: PageServer;
  let tab: Tab;
  let stop: () => void;
  let requests: AbortSignal[];
  const isOpen = ({ aborted }: AbortSignal): boolean => !aborted;
  let tell: (news: PageState) => void = () => {};
  /** What the page is told next. Several statuses may come at once, so a later look could miss it. */
  const next = (): Promise<PageState> =>
    new Promise((resolve) => {
      tell = resolve;
    });

  beforeEach(async () => {
    server = await PageServer.listen("", 0, 10);
    tab = new Tab();
    requests = [];
    const { origin, hash } = new URL(server.url);
    Object.assign(globalThis, {
      document: tab,
      sessionStorage: { getItem: () => hash.slice(1) },
      fetch: (path: string, init: { readonly signal: AbortSignal }) => {
        requests.push(init.signal);
        return fetch(`${origin}${path}`, init);
      },
    });
    stop = follow((news) => tell(news));
  });
  afterEach(async () => {
    stop();
    await server.close();
    Object.assign(globalThis, { document: undefined, sessionStorage: undefined, fetch });
  });

  it("stop while the tab is hidden, and continue when it is shown again", async () => {
    const ended = new AbortController();
    let looks = 0;
    const look = async (): Promise<DashboardData> => ({ ...WELL, ...NOTHING, atMs: ++looks });
    const following = server.follow(look, 5, ended.signal);
    try {
      equal((await next()).clusterStatus?.atMs, 1);
      const hidden = next();
      tab.show(false);
      const { clusterStatus, problem } = await hidden;
      deepEqual([clusterStatus?.summary, problem], ["healthy", "Updates were paused while this tab was hidden."]);
      deepEqual(requests.map(isOpen), [false]);
      const shown = next();
      tab.show(true);
      equal((await shown).problem, undefined);
      deepEqual(requests.map(isOpen), [false, true]);
    } finally {
      ended.abort();
      await following;
    }
  });

  it("may take long: signs of life keep the connection, and what was well is old after a while", async ({ mock }) => {
    const looks: ((clusterStatus: DashboardData) => void)[] = [];
    const ended = new AbortController();
    const following = server.follow(() => new Promise((resolve) => looks.push(resolve)), 0, ended.signal);
    const answer = async (clusterStatus: DashboardData): Promise<void> => {
      while (looks.length === 0) await turn();
      looks.shift()?.(clusterStatus);
    };
    try {
      const first = next();
      await answer({ ...WELL, ...NOTHING, atMs: 1 });
      equal((await first).problem, undefined);
      const startMs = performance.now();
      mock.method(performance, "now", () => startMs + 20_000);
      const { clusterStatus, problem } = await next();
      deepEqual([clusterStatus?.atMs, problem], [1, "The nodes have stopped responding."]);
      const second = next();
      await answer({ ...WELL, ...NOTHING, verdict: "unknown", atMs: 2 });
      const { clusterStatus: later, problem: none } = await second;
      deepEqual([later?.atMs, none, requests.map(isOpen)], [2, undefined, [true]]);
    } finally {
      ended.abort();
      await following;
    }
  });
});
