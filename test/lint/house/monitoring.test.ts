// The alert rules, the dashboard and their page: all name metrics and alerts that there are.
import { deepEqual, equal, ok } from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
// @ts-expect-error: a plain script has no types
import { dashboard, dashboardText } from "../../../observability/grafana.mjs";
import { PROBLEM_KINDS } from "../../../src/env/problem-kinds.ts";
import { clusterStatusOf } from "../../../src/inspection/index.ts";
import { METRICS } from "../../../src/metrics/index.ts";
import { checkGenerated } from "../../support/generated.ts";
import { ROOT } from "../../support/root.ts";

const RULES = "observability/mosaik.rules.yml";
const DASHBOARD = "observability/grafana.json";
const SCOPE = ["cluster", "namespace", "job", "network"];
const read = (path: string): string => readFileSync(join(ROOT, path), "utf8");

/** The series of each metric, as a query names them. */
const SERIES = new Map(
  Object.values(METRICS).flatMap(({ name, kind, labels }) => {
    const names = kind === "histogram" ? ["_bucket", "_sum", "_count"].map((end) => `${name}${end}`) : [name];
    return names.map((each) => [each, kind === "histogram" ? [...labels, "le"] : labels] as const);
  }),
);

/** What is wrong with the metrics of a query, and with the labels that it filters them by. */
function findingsIn(query: string): readonly string[] {
  return [...query.matchAll(/\b(mosaik_\w+)(?:\{([^}]*)\})?/g)].flatMap(([, name = "", filter = ""]) => {
    const labels = SERIES.get(name);
    if (labels === undefined) return [`${name} is not exported`];
    const asked = [...filter.matchAll(/(\w+)=/g)].map(([, label = ""]) => label);
    return asked.filter((label) => ![...labels, ...SCOPE].includes(label)).map((label) => `${name} has no ${label}`);
  });
}

const COMMENTS = [...read("src/env/problem-kinds.ts").matchAll(/\/\*\*((?:(?!\*\/).)*)\*\/\n {2}"?([\w-]+)"?: \{/gs)];

/** The alerts that the entry of a problem names. */
function alertsOf(code: string): readonly string[] {
  const comment = COMMENTS.find((entry) => entry[2] === code)?.[1] ?? "";
  return [...comment.matchAll(/@alert (\w+)/g)].map(([, name = ""]) => name);
}

function isCritical(alert: string): boolean {
  return new RegExp(`- alert: ${alert}\\n.*?severity: (\\w+)`, "s").exec(read(RULES))?.[1] === "critical";
}

/** The verdict for a node that has no group, and reports this problem. */
function verdictWith(code: string): string {
  const problems = [{ code, key: "0".repeat(64), message: "", sinceMs: 0 }];
  const report = { id: "1".repeat(64), name: "ada", atMs: 0, receivedMs: 0, problems };
  const reports = [{ ...report, addresses: [], groups: [], peers: [], events: [] }];
  return clusterStatusOf({ atMs: 0, reports, unasked: [], leftOut: 0 } as never).verdict;
}

describe("alerts and dashboard", () => {
  it("use exported metrics alone", () => {
    const rules = [...read(RULES).matchAll(/^ +expr: (.*(?:\n {10}.*)*)/gm)].map(([, query = ""]) => query);
    const { panels, templating } = dashboard();
    const panelQueries = panels.flatMap(({ targets = [] }: { targets?: { expr: string }[] }) =>
      targets.map(({ expr }) => expr),
    );
    const variables = templating.list.flatMap(({ query }: { query: string | { query: string } }) =>
      typeof query === "string" ? [] : [query.query],
    );
    ok(rules.length >= 8 && panelQueries.length >= 16 && variables.length === 5);
    deepEqual([...rules, ...panelQueries, ...variables].flatMap(findingsIn), []);
    deepEqual(findingsIn('mosaik_groups{} + mosaik_peers{group="a"}'), [
      "mosaik_groups is not exported",
      "mosaik_peers has no group",
    ]);
  });

  it("cover each problem that is not advisory, by its own alert or else by MosaikProblem", () => {
    const rules = read(RULES);
    const selectors = [...rules.matchAll(/mosaik_problems\{level="(\w+)"(?:, code!~"([^"]*)")?\}/g)];
    for (const [code, { severity }] of Object.entries(PROBLEM_KINDS)) {
      const named = alertsOf(code);
      for (const name of named) ok(rules.includes(`- alert: ${name}\n`), `${code} names the missing alert ${name}`);
      const needsGeneral = severity !== "advisory" && named.every((name) => name === "MosaikProblem");
      const hasGeneral = selectors.some(([, level, own = ""]) => level === severity && !own.split("|").includes(code));
      equal(hasGeneral, needsGeneral, `MosaikProblem must ${needsGeneral ? "cover" : "leave out"} ${code}`);
    }
  });

  // test/system/tools/paging.tools.ts evaluates the rules for these outages.
  it("page for each problem that makes the verdict `down`, or reports a group that is down", () => {
    const down = Object.keys(PROBLEM_KINDS).filter((code) => verdictWith(code) === "down");
    ok(down.includes("group-lost"));
    for (const code of [...down, "no-quorum", "no-candidate", "storage-full", "storage-stuck"])
      ok(alertsOf(code).some(isCritical), `${code} has no critical alert`);
  });

  it("are each tested with one scrape a minute, and have no range of less than two scrapes", () => {
    const tests = read("observability/mosaik.rules.test.yml").split("\n  - name: ");
    const text = tests.filter((test) => test.includes("\n    interval: 1m\n")).join();
    const fired = [...text.matchAll(/alertname: (\w+)\n +exp_alerts:\n/g)].map(([, name]) => name);
    const alerts = [...read(RULES).matchAll(/^ +- alert: (\w+)$/gm)].map(([, name]) => name);
    deepEqual(
      alerts.filter((name) => !fired.includes(name)),
      [],
    );
    deepEqual(read(RULES).match(/\[(\d+s|1m)\]/g), null);
  });

  it("let only a critical alert that is firing suppress another", () => {
    const rules = read(RULES).split("- alert: ").slice(1);
    const exceptions = rules
      .filter((rule) => rule.includes("severity: critical"))
      .flatMap((rule) => [...rule.matchAll(/\bunless\b.*/g)].map(([text]) => text));
    ok(exceptions.length > 0);
    for (const text of exceptions) {
      const names = /ALERTS\{alertname=~?"([\w|]+)", alertstate="firing"\}$/.exec(text)?.[1]?.split("|");
      ok(names?.every(isCritical), text);
    }
  });

  it("show no count of unavailable groups while no node reports", () => {
    const [{ expr, instant }] = dashboard().panels.find(
      ({ title }: { title: string }) => title === "Unavailable groups",
    ).targets;
    ok(instant && !expr.includes("vector("));
  });

  it("keep deployments apart in every grouping and every match", () => {
    const lists = [...`${read(RULES)}${dashboardText()}`.matchAll(/\b(?:by|on) \(([^)]*)\)/g)].map(
      ([, list = ""]) => list,
    );
    ok(lists.length > 30);
    deepEqual(
      lists.filter((list) => !list.startsWith(SCOPE.join(", "))),
      [],
    );
  });

  it("have no further label that Prometheus would rename, because it or its operator sets one of that name", () => {
    const added = ["cluster", "namespace", "job", "instance", "pod", "container", "endpoint", "node", "service"];
    const ours = new Set([...SERIES.values()].flat());
    deepEqual(
      added.filter((label) => ours.has(label)),
      ["node", "service"],
    );
  });

  it(`${DASHBOARD} is what its script makes`, () => {
    checkGenerated(DASHBOARD, dashboardText());
  });

  it("docs/operating/monitoring.md has a section or a row for each alert, and for no other", () => {
    const alerts = [...read(RULES).matchAll(/^ +- alert: (\w+)$/gm)].map(([, name]) => name);
    const page = read("docs/operating/monitoring.md");
    const headings = page.matchAll(/^### (Mosaik\w+)$/gm);
    const rows = [...page.matchAll(/^\| <a .*<\/a>(Mosaik\w+) \| \[.*\(problems\.md#/gm)];
    deepEqual([...headings, ...rows].map(([, name]) => name).sort(), alerts.sort());
    for (const [row, name = ""] of rows) ok(row.includes(`id="${name.toLowerCase()}"`), `runbooks link to ${name}`);
    for (const section of page.split(/^### (?=Mosaik)/m).slice(1)) {
      ok(/\*\*Cause\*\*: .*\*\*Fix\*\*: /s.test(section), section.split("\n")[0]);
    }
  });
});
