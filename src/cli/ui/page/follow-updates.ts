import { oneLine } from "../../../terminal/text/index.ts";
import type { DashboardData } from "../dashboard-data.ts";

/** What the page shows. */
export interface PageState {
  /** The last status. Undefined until the first one comes. */
  readonly clusterStatus?: DashboardData | undefined;
  /** Why the status is old, or why there is none. */
  readonly problem?: string | undefined;
}

/**
 * After this long without a status, the last one is stale. After this long without any line, the connection is dead.
 */
const SILENCE_MS = 15_000;
const RETRY_MS = 1_000;
const TOKEN = "mosaik-token";

/**
 * Takes the token out of the address bar, so that it is on no screenshot. It stays in this tab, so that a reload works.
 */
export function takeToken(): void {
  const token = location.hash.slice(1);
  if (token === "") return;
  sessionStorage.setItem(TOKEN, token);
  history.replaceState(null, "", "/");
}

/**
 * Calls `emit` with each status, and when updates stop. Pauses while the tab is hidden, so a forgotten tab puts no load
 * on the nodes.
 *
 * @returns a function that ends it
 */
export function follow(emit: (news: PageState) => void): () => void {
  let clusterStatus: DashboardData | undefined;
  let ended = new AbortController();
  const update = (): void => {
    ended.abort();
    ended = new AbortController();
    const { signal } = ended;
    const emitUpdate = (news: PageState): void => {
      if (signal.aborted) return;
      clusterStatus = news.clusterStatus ?? clusterStatus;
      emit({ ...news, clusterStatus });
    };
    // Shown until the next status arrives, so that a returning user sees it.
    if (document.hidden) emitUpdate({ problem: "Updates were paused while this tab was hidden." });
    else void followUntil(signal, emitUpdate);
  };
  document.addEventListener("visibilitychange", update);
  update();
  return () => {
    document.removeEventListener("visibilitychange", update);
    ended.abort();
  };
}

async function followUntil(ended: AbortSignal, emit: (news: PageState) => void): Promise<void> {
  const failed = (problem: string): void => emit({ problem });
  while (!ended.aborted) {
    const silence = new AbortController();
    let timer = setTimeout(() => silence.abort(), SILENCE_MS);
    /**
     * When the last status arrived. Undefined if no node had answered for it, because such a status does not go stale.
     */
    let clusterStatusMs: number | undefined;
    try {
      const headers = { authorization: `Bearer ${sessionStorage.getItem(TOKEN)}` };
      const response = await fetch("/statuses", { headers, signal: AbortSignal.any([ended, silence.signal]) });
      if (!response.ok || response.body === null) failed(await response.text());
      else {
        await readLines(response.body, (line) => {
          clearTimeout(timer);
          timer = setTimeout(() => silence.abort(), SILENCE_MS);
          if (line !== "") {
            const clusterStatus = JSON.parse(line, plain) as DashboardData;
            clusterStatusMs = clusterStatus.verdict === "unknown" ? undefined : performance.now();
            emit({ clusterStatus });
          } else if (clusterStatusMs !== undefined && performance.now() - clusterStatusMs >= SILENCE_MS) {
            clusterStatusMs = undefined;
            failed("The nodes have stopped responding.");
          }
        });
        failed("`mosaik ui` has exited. Restart it and open the URL that it prints.");
      }
    } catch {
      const isSilent = silence.signal.aborted;
      failed(
        isSilent
          ? "`mosaik ui` has stopped sending updates."
          : "`mosaik ui` does not answer. Restart it and open the URL that it prints.",
      );
    } finally {
      clearTimeout(timer);
    }
    await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
  }
}

/**
 * Names and sentences come from nodes. Control characters, and those that turn the direction of a text, are shown as
 * `\u202e`.
 */
function plain(_key: string, value: unknown): unknown {
  return typeof value === "string" ? oneLine(value) : value;
}

async function readLines(body: ReadableStream<Uint8Array<ArrayBuffer>>, onLine: (line: string) => void): Promise<void> {
  const reader = body.pipeThrough(new TextDecoderStream()).getReader();
  let rest = "";
  for (;;) {
    const { done, value } = await reader.read();
    if (done) return;
    const lines = `${rest}${value}`.split("\n");
    rest = lines.pop() ?? "";
    for (const line of lines) onLine(line);
  }
}
