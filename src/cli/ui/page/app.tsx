// The `mosaik ui` dashboard: a read-only view of what `mosaik status` reports.
import { render } from "preact";
import { useEffect, useState } from "preact/hooks";
import { Admissions } from "./admissions.tsx";
import { Collections } from "./collections.tsx";
import { Events } from "./events.tsx";
import { follow, type PageState, takeToken } from "./feed.ts";
import { Groups } from "./groups.tsx";
import { History } from "./history.tsx";
import { Locks } from "./locks.tsx";
import { Nodes } from "./nodes.tsx";
import { Problems } from "./problems.tsx";
import { Queues } from "./queues.tsx";
import { RelayedLinks } from "./relayed-links.tsx";
import { Services } from "./services.tsx";
import { Streams } from "./streams.tsx";
import { Verdict } from "./verdict.tsx";

function App() {
  const [news, setNews] = useState<PageState>({});
  const [isPaused, setPaused] = useState(false);
  useEffect(() => (isPaused ? undefined : follow(setNews)), [isPaused]);
  const { picture, problem } = news;
  const summary = problem === undefined ? picture?.summary : "no updates";
  useEffect(() => {
    document.title = picture === undefined ? "mosaik" : `${picture.network}: ${summary}`;
  }, [picture?.network, summary]);
  return (
    <>
      <header>
        <span class="brand">mosaik</span>
        {picture !== undefined && (
          <span class="seen">
            {isPaused ? "paused at" : "as of"} {timeOf(picture.atMs)}
          </span>
        )}
        <button type="button" aria-pressed={isPaused} onClick={() => setPaused(!isPaused)}>
          Pause
        </button>
      </header>
      <main>
        <Verdict {...news} />
        {picture !== undefined && (
          <>
            <Problems {...picture} />
            <Groups {...picture} />
            <Nodes {...picture} />
            <RelayedLinks {...picture} />
            <Admissions {...picture} />
            <History {...picture} />
            <Events {...picture} />
            <Queues {...picture} />
            <Services {...picture} />
            <Streams {...picture} />
            <Locks {...picture} />
            <Collections {...picture} />
          </>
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
