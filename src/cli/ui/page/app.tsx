// The `mosaik ui` dashboard: a read-only view of what `mosaik status` reports.

import { render } from "preact";
import { useEffect, useState } from "preact/hooks";
import { verdictText } from "../../commands/status-text.ts";
import { Admissions } from "./admissions.tsx";
import { Collections } from "./collections.tsx";
import { Databases } from "./databases.tsx";
import { Events } from "./events.tsx";
import { follow, type PageState, takeToken } from "./follow-updates.ts";
import { Gateways } from "./gateways.tsx";
import { Groups } from "./groups.tsx";
import { History } from "./history.tsx";
import { Locks } from "./locks.tsx";
import { Nodes } from "./nodes.tsx";
import { StaleSince } from "./parts.tsx";
import { Problems } from "./problems.tsx";
import { Queues } from "./queues.tsx";
import { RelayedLinks } from "./relayed-links.tsx";
import { Services } from "./services.tsx";
import { StalledQueues } from "./stalled-queues.tsx";
import { Streams } from "./streams.tsx";
import { Symptoms } from "./symptoms.tsx";
import { Verdict } from "./verdict.tsx";

function App() {
  const [news, setNews] = useState<PageState>({});
  const [isPaused, setPaused] = useState(false);
  useEffect(() => {
    // The last status stays on the page, as out of date, until the next one arrives.
    const update = ({ clusterStatus, problem }: PageState) =>
      setNews((last) => ({ clusterStatus: clusterStatus ?? last.clusterStatus, problem }));
    return isPaused ? update({ problem: "Updates are paused." }) : follow(update);
  }, [isPaused]);
  const { clusterStatus, problem } = news;
  const summary = problem === undefined ? clusterStatus && verdictText(clusterStatus) : "no updates";
  useEffect(() => {
    document.title = clusterStatus === undefined ? "mosaik" : `${clusterStatus.network}: ${summary}`;
  }, [clusterStatus?.network, summary]);
  return (
    <>
      <header>
        <span class="brand">mosaik</span>
        {clusterStatus !== undefined && (
          <span class="seen">
            {isPaused ? "paused at" : "as of"} {timeOf(clusterStatus.atMs)}
          </span>
        )}
        <button type="button" aria-pressed={isPaused} onClick={() => setPaused(!isPaused)}>
          Pause
        </button>
      </header>
      <main>
        <Verdict {...news} />
        {clusterStatus !== undefined && (
          <StaleSince.Provider value={problem === undefined ? undefined : timeOf(clusterStatus.atMs)}>
            <Problems {...clusterStatus} />
            <Groups {...clusterStatus} />
            <Symptoms {...clusterStatus} />
            <Databases {...clusterStatus} />
            <Nodes {...clusterStatus} />
            <RelayedLinks {...clusterStatus} />
            <Admissions {...clusterStatus} />
            <Queues {...clusterStatus} />
            <StalledQueues {...clusterStatus} />
            <Services {...clusterStatus} />
            <Gateways {...clusterStatus} />
            <Streams {...clusterStatus} />
            <Locks {...clusterStatus} />
            <Collections {...clusterStatus} />
            <History {...clusterStatus} />
            <Events {...clusterStatus} />
          </StaleSince.Provider>
        )}
      </main>
    </>
  );
}

function timeOf(ms: number): string {
  return new Date(ms).toLocaleTimeString("en-GB");
}

takeToken();
// Another address of `mosaik ui` in the same tab only changes what is behind `#`.
addEventListener("hashchange", () => location.reload());
render(<App />, document.getElementById("app") as HTMLElement);
