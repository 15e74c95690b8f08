import { useContext } from "preact/hooks";
import type { EventSummary } from "../../../inspection/index.ts";
import { groupsWithProblems, lengthOf } from "../../commands/status-text.ts";
import type { DashboardData } from "../dashboard-data.ts";
import type { PageGroupHistory } from "../history-chart-data.ts";
import { countOf, Section, StaleSince, useFirst } from "./parts.tsx";
import { delayOf, extremesOf, minutesOf, PLOT, pathsOf, twoDigitsOf } from "./plot.ts";

const SHOWN = 3;

/** Plots each group's recent write rate and latency. All plotted data is also available as text. */
export function History({ history, groups, problems, events, atMs }: DashboardData) {
  const isStale = useContext(StaleSince) !== undefined;
  const troubled = groupsWithProblems(problems);
  const sorted = (history?.groups ?? []).toSorted(
    (a, b) => Number(troubled.has(b.name)) - Number(troubled.has(a.name)),
  );
  const [shown, more] = useFirst(sorted, SHOWN);
  if (history === undefined) return null;
  const { fromMs, stepMs, leftOut } = history;
  const ofGroup = (name: string) =>
    events.flatMap((event) => {
      const sign = event.group === name && event.atMs >= fromMs ? signOf(event) : undefined;
      return sign === undefined ? [] : [{ ...event, sign, part: Math.min(1, (event.atMs - fromMs) / (atMs - fromMs)) }];
    });
  const marks = new Map(shown.map(({ name }) => [name, ofGroup(name)]));
  const signs = new Set([...marks.values()].flat().map(({ sign }) => sign));
  return (
    <Section id="history" title={`Writes and latency in the last ${lengthOf(atMs - fromMs)}`}>
      {shown.map((group) => {
        const to = (group.writes.length * stepMs) / (atMs - fromMs);
        const isCurrent = !isStale && groups.some(({ name, isLastKnown }) => name === group.name && !isLastKnown);
        const common = { to, stepMs, isCurrent, marks: marks.get(group.name) ?? [] };
        return (
          <figure key={group.name} class={isCurrent ? undefined : "stale"}>
            <figcaption>{group.name}</figcaption>
            <Plot {...common} title="Writes/s" values={group.writes} textOf={rateOf} />
            <Plot {...common} title="Mean latency" values={group.callMs} textOf={delayOf} />
          </figure>
        );
      })}
      {signs.size > 0 && (
        <p class="soft legend">
          {signs.has("silent") && (
            <span>
              <i class="silent" /> voters became unreachable
            </span>
          )}
          {signs.has("leads") && (
            <span>
              <i class="leads" /> a new leader
            </span>
          )}
        </p>
      )}
      {more}
      {leftOut > 0 && <p class="soft">{leftOut} other groups had fewer writes.</p>}
    </Section>
  );
}

interface Mark extends EventSummary {
  readonly sign: "silent" | "leads";
  /** Where it is in the plot, from 0 to 1. */
  readonly part: number;
}

function signOf({ type, code }: EventSummary): Mark["sign"] | undefined {
  if (type === "leader") return "leads";
  return type === "began" && (code === "voter-lost" || code === "no-quorum") ? "silent" : undefined;
}

interface PlotProps {
  readonly title: string;
  readonly values: PageGroupHistory["writes"];
  readonly textOf: (value: number) => string;
  readonly stepMs: number;
  /** Where the last step ends, from 0 to 1. */
  readonly to: number;
  readonly marks: readonly Mark[];
  /** False if the last value may be from long ago. */
  readonly isCurrent: boolean;
}

function Plot({ title, values, textOf, stepMs, to, marks, isCurrent }: PlotProps) {
  const extremes = extremesOf(values);
  const value = isCurrent ? extremes?.last : values.findLast((one): one is number => one !== null);
  const last = `${isCurrent ? "latest" : "last known"} ${value === undefined ? "–" : textOf(value)}`;
  const { line, area } = pathsOf(values, { from: 0, to });
  return (
    <div class="plot">
      <div class="ends">
        <span class="soft">{title}</span>
        <span>{extremes === undefined ? "–" : `${last}, highest ${textOf(extremes.most)}`}</span>
      </div>
      {extremes !== undefined && (
        <p class="hidden">
          Per minute, oldest first:{" "}
          {minutesOf(values, stepMs)
            .map((value) => (value === null ? "unknown" : textOf(value)))
            .join(", ")}
        </p>
      )}
      <div class="marks" aria-hidden="true">
        {marks.map(({ atMs, sign, part, message }) => (
          <i key={`${atMs} ${message}`} class={sign} style={{ left: `${part * 100}%` }} title={message} />
        ))}
      </div>
      <svg viewBox={`0 0 ${PLOT.width} ${PLOT.height}`} preserveAspectRatio="none" aria-hidden="true">
        {marks.map(({ atMs, message, part }) => (
          <path key={`${atMs} ${message}`} class="mark" d={`M${part * PLOT.width} 0V${PLOT.height}`} />
        ))}
        <path class="area" d={area} />
        <path d={line} />
      </svg>
    </div>
  );
}

function rateOf(perSecond: number): string {
  return perSecond < 10 ? twoDigitsOf(perSecond) : countOf(perSecond);
}
