// Generates the Grafana dashboard: node observability/grafana.mjs
//
// A test checks that grafana.json matches this file's output, and that its queries use existing metrics.
import { writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";

const PATH = fileURLToPath(new URL("./grafana.json", import.meta.url));
const WIDTH = 24;
// Grafana substitutes the variables when it queries Prometheus.
const DATASOURCE = { type: "prometheus", uid: `\${datasource}` };
/** Deployments with the same network name differ in these scrape labels. "All" also matches a label that is absent. */
const SCOPE_LABELS = ["cluster", "namespace", "job"];
const SCOPE = [...SCOPE_LABELS, "network"].join(", ");
const filterOf = (labels) => labels.map((label) => `${label}=~"$${label}"`).join(", ");
const NETWORK = filterOf([...SCOPE_LABELS, "network"]);
const GROUP = `${NETWORK}, group=~"$group"`;

const rate = (metric, filter) => `rate(${metric}{${filter}}[$__rate_interval])`;
const copyLabel = (series, from, to) => `label_replace(${series}, "${to}", "$1", "${from}", "(.+)")`;
/** Restores mosaik's `service` label under a ServiceMonitor. The header of mosaik.rules.yml explains both steps. */
const withOwnService = (series) =>
  copyLabel(copyLabel(series, "service", "scraped_service"), "exported_service", "service");
/** The 99th percentile of each deployment. */
const mostly = (metric, filter, by = "", relabel = (series) => series) =>
  `histogram_quantile(0.99, sum by (${SCOPE}, ${by === "" ? "le" : `${by}, le`}) (${relabel(rate(`${metric}_bucket`, filter))}))`;
/** All members report the same value for their group. */
const ofGroup = (metric) => `max by (${SCOPE}, group) (${metric}{${GROUP}})`;

/** Rows of panels. A panel is `kind(title, description, unit, query, legend or colours)`. */
const ROWS = [
  {
    title: "Now",
    height: 4,
    panels: [
      number("Unavailable groups", "Groups that have no leader and cannot accept commands.", "short", {
        query: `sum(${ofGroup("mosaik_group_online")} == bool 0)`,
        isInstant: true,
        colors: { red: 1 },
      }),
      number("Voters missing", "A group stays available while a majority of its voters is up.", "short", {
        query: `sum(${ofGroup("mosaik_group_voters")} - ${ofGroup("mosaik_group_voters_connected")})`,
        isInstant: true,
        colors: { yellow: 1 },
      }),
      number("Commands per second", "Total for all groups.", "ops", {
        query: `sum(max by (${SCOPE}, group) (${rate("mosaik_group_commands_applied_total", GROUP)}))`,
      }),
      number("Command latency (p99)", "From `execute` to its result, in the slowest deployment.", "s", {
        query: `max(${mostly("mosaik_group_command_seconds", GROUP)} >= 0)`,
        colors: { yellow: 0.25, red: 1 },
      }),
      number("Disk sync latency (p99)", "On the slowest node.", "s", {
        query: `max(${mostly("mosaik_storage_sync_seconds", NETWORK, "instance")})`,
        colors: { yellow: 0.05, red: 0.25 },
      }),
    ],
  },
  {
    title: "Groups",
    height: 8,
    panels: [
      lines("Commands per second", "", "ops", {
        query: `max by (${SCOPE}, group) (${rate("mosaik_group_commands_applied_total", GROUP)})`,
        legend: "{{group}}",
      }),
      lines("Command latency (p99)", "Measured on the nodes that call `execute`.", "s", {
        query: mostly("mosaik_group_command_seconds", GROUP, "group"),
        legend: "{{group}}",
      }),
      timeline("Leader", "A gap means that the group had no leader.", "short", {
        query: `max by (${SCOPE}, group, instance) (mosaik_group_leader{${GROUP}}) == 1`,
        legend: "{{group}}: {{instance}}",
      }),
      lines("Elections in 5 minutes", "Commands wait for about a second during an election.", "short", {
        query: `${ofGroup("mosaik_group_term")} - max by (${SCOPE}, group) (mosaik_group_term{${GROUP}} offset 5m)`,
        legend: "{{group}}",
      }),
      lines("Replication lag", "Committed log entries that a member has not applied yet.", "short", {
        query: `${ofGroup("mosaik_group_commit_index")} - on (${SCOPE}, group) group_right () max by (${SCOPE}, group, instance) (mosaik_group_applied_index{${GROUP}})`,
        legend: "{{group}} on {{instance}}",
      }),
      lines("Pending calls", "Grows while the group has no leader or is overloaded.", "short", {
        query: `sum by (${SCOPE}, group) (mosaik_group_commands_waiting{${GROUP}})`,
        legend: "{{group}}",
      }),
      lines("Failed calls per second", "As their callers see them. A Rejection or an abort is not a failure.", "ops", {
        query: `sum by (${SCOPE}, group, code) (${rate("mosaik_group_calls_failed_total", GROUP)})`,
        legend: "{{group}}: {{code}}",
      }),
      lines("Failed commands per second", "Includes rejections, and commands that were retried.", "ops", {
        query: `sum by (${SCOPE}, group, code) (${rate("mosaik_group_commands_failed_total", GROUP)})`,
        legend: "{{group}}: {{code}}",
      }),
      lines("Slowest call in a minute", "Calls that are meant to wait, such as acquire, do not count.", "s", {
        query: ofGroup("mosaik_group_slowest_call_seconds"),
        legend: "{{group}}",
      }),
      lines("Reconnections in 5 minutes", "Connections between members that broke and came back.", "short", {
        query: `max by (${SCOPE}, group, instance) (mosaik_group_recent_reconnections{${GROUP}})`,
        legend: "{{group}} on {{instance}}",
      }),
      lines("State machine apply time (p99)", "The node's event loop is blocked during this time.", "s", {
        query: mostly("mosaik_group_apply_seconds", GROUP, "group, instance"),
        legend: "{{group}} on {{instance}}",
      }),
    ],
  },
  {
    title: "Nodes",
    height: 7,
    panels: [
      lines("Disk sync latency (p99)", "", "s", {
        query: mostly("mosaik_storage_sync_seconds", NETWORK, "instance"),
        legend: "{{instance}}",
      }),
      lines("Free disk space", "", "bytes", { query: `mosaik_storage_free_bytes{${NETWORK}}`, legend: "{{instance}}" }),
      lines("Sent to other nodes", "", "Bps", {
        query: rate("mosaik_network_sent_bytes_total", NETWORK),
        legend: "{{instance}}",
      }),
    ],
  },
  {
    title: "Queues",
    height: 7,
    panels: [
      lines("Jobs", "Without done and cancelled jobs.", "short", {
        query: `max by (${SCOPE}, group, queue, state) (mosaik_queue_jobs{${GROUP}, state!~"done|cancelled"})`,
        legend: "{{group}}/{{queue}} {{state}}",
      }),
      lines("Oldest waiting job", "Time since it first became due.", "s", {
        query: `max by (${SCOPE}, group, queue) (mosaik_queue_oldest_waiting_seconds{${GROUP}})`,
        legend: "{{group}}/{{queue}}",
      }),
      lines("Stalled", "Time for which due jobs have waited while no attempt ended or saved progress.", "s", {
        query: `max by (${SCOPE}, group, queue) (mosaik_queue_stalled_seconds{${GROUP}})`,
        legend: "{{group}}/{{queue}}",
      }),
      lines("Lag", "Items of followed lists that are not yet jobs.", "short", {
        query: `max by (${SCOPE}, group, queue) (mosaik_queue_lag_items{${GROUP}})`,
        legend: "{{group}}/{{queue}}",
      }),
      lines("Attempts per second", "By result.", "ops", {
        query: `sum by (${SCOPE}, group, queue, result) (${rate("mosaik_queue_attempts_total", GROUP)})`,
        legend: "{{group}}/{{queue}} {{result}}",
      }),
      lines("Workers", "", "short", {
        query: `max by (${SCOPE}, group, queue) (mosaik_queue_workers{${GROUP}})`,
        legend: "{{group}}/{{queue}}",
      }),
    ],
  },
  {
    title: "Streams",
    height: 7,
    panels: [
      lines("Values sent per second", "Counted once per consumer.", "ops", {
        query: `sum by (${SCOPE}, stream) (${rate("mosaik_stream_values_sent_total", NETWORK)})`,
        legend: "{{stream}}",
      }),
      lines("Values missed per second", "Dropped because a consumer was too slow.", "ops", {
        query: `sum by (${SCOPE}, stream) (${rate("mosaik_stream_values_missed_total", NETWORK)})`,
        legend: "{{stream}}",
      }),
      lines("Consumers", "", "short", {
        query: `sum by (${SCOPE}, stream) (mosaik_stream_consumers{${NETWORK}})`,
        legend: "{{stream}}",
      }),
    ],
  },
  {
    title: "Services",
    height: 7,
    panels: [
      lines("Calls per second", "By result, as the callers see it.", "ops", {
        query: `sum by (${SCOPE}, service, result) (${withOwnService(rate("mosaik_service_calls_total", NETWORK))})`,
        legend: "{{service}} {{result}}",
      }),
      lines("Call latency (p99)", "Includes the wait for a server.", "s", {
        query: mostly("mosaik_service_call_seconds", NETWORK, "service", withOwnService),
        legend: "{{service}}",
      }),
      lines("Calls in flight", "", "short", {
        query: `sum by (${SCOPE}, service) (${withOwnService(`mosaik_service_calls_in_flight{${NETWORK}}`)})`,
        legend: "{{service}}",
      }),
      lines("Calls queued", "Calls wait while all servers are busy or unreachable.", "short", {
        query: `sum by (${SCOPE}, service) (${withOwnService(`mosaik_service_calls_queued{${NETWORK}}`)})`,
        legend: "{{service}}",
      }),
    ],
  },
  {
    title: "Gateways",
    height: 7,
    panels: [
      lines("Requests per second", "By HTTP status. A request with status 200 may contain failed calls.", "ops", {
        query: `sum by (${SCOPE}, group, status) (${rate("mosaik_gateway_requests_total", GROUP)})`,
        legend: "{{group}} {{status}}",
      }),
      lines("Repeated writes per second", "Clients resend a write when its reply is lost or late.", "ops", {
        query: `sum by (${SCOPE}, group) (${rate("mosaik_gateway_repeats_total", GROUP)})`,
        legend: "{{group}}",
      }),
      lines("Open requests", "Includes watches, and waiting workers and locks.", "short", {
        query: `sum by (${SCOPE}, group, instance) (mosaik_gateway_open_requests{${GROUP}})`,
        legend: "{{group}} on {{instance}}",
      }),
      lines("Sessions", "Clients that have written in the last two minutes, or hold a lock.", "short", {
        query: ofGroup("mosaik_gateway_sessions"),
        legend: "{{group}}",
      }),
    ],
  },
];

// ── Panels ──

/** A single number, whose colour changes at the given thresholds. */
function number(title, description, unit, { query, colors = {}, isInstant = false }) {
  const base = Object.keys(colors).length > 0 ? "green" : "text";
  const steps = [{ color: base, value: null }, ...Object.entries(colors).map(([color, value]) => ({ color, value }))];
  const stat = panel("stat", title, description, query);
  // A range query would keep showing the last healthy value after all nodes have stopped reporting.
  if (isInstant) stat.targets[0].instant = true;
  return {
    ...stat,
    fieldConfig: fields({ unit, noValue: "–", thresholds: { mode: "absolute", steps } }),
    options: {
      colorMode: "value",
      graphMode: "area",
      reduceOptions: { calcs: ["lastNotNull"], fields: "", values: false },
    },
  };
}

function lines(title, description, unit, { query, legend }) {
  const custom = { lineWidth: 2, fillOpacity: 5, showPoints: "never", spanNulls: false };
  return {
    ...panel("timeseries", title, description, query, scoped(legend)),
    fieldConfig: fields({ unit, min: 0, custom }),
    options: { legend: { displayMode: "list", placement: "bottom" }, tooltip: { mode: "multi", sort: "desc" } },
  };
}

function timeline(title, description, unit, { query, legend }) {
  return {
    ...panel("state-timeline", title, description, query, scoped(legend)),
    fieldConfig: fields({ unit }),
    options: { showValue: "never", mergeValues: true, legend: { displayMode: "hidden" } },
  };
}

function scoped(legend) {
  return [legend, ...SCOPE_LABELS.map((label) => `{{${label}}}`)].join(" ");
}

function panel(type, title, description, expr, legendFormat = "") {
  return {
    type,
    title,
    description,
    datasource: DATASOURCE,
    targets: [{ refId: "A", datasource: DATASOURCE, expr, legendFormat }],
  };
}

function fields(defaults) {
  return { defaults, overrides: [] };
}

// ── Dashboard ──

/** Lays out each row: up to five panels side by side, or two columns if there are more. */
function placed() {
  const panels = [];
  let y = 0;
  for (const { title, height, panels: row } of ROWS) {
    panels.push({ type: "row", title, collapsed: false, gridPos: { x: 0, y, w: WIDTH, h: 1 }, panels: [] });
    y += 1;
    const across = row.length > 5 ? 2 : row.length;
    for (const [at, each] of row.entries()) {
      const [from, to] = [at % across, (at % across) + 1].map((column) => Math.floor((WIDTH * column) / across));
      const top = y + Math.floor(at / across) * height;
      panels.push({ ...each, gridPos: { x: from, y: top, w: to - from, h: height } });
    }
    y += Math.ceil(row.length / across) * height;
  }
  return panels.map((each, at) => ({ id: at + 1, ...each }));
}

function variable(name, label, query) {
  const all = { includeAll: true, multi: true, allValue: ".*", current: { text: ["All"], value: ["$__all"] } };
  return {
    ...{ type: "query", name, label, datasource: DATASOURCE, query: { query, refId: name }, refresh: 2, sort: 1 },
    ...all,
  };
}

export function dashboard() {
  return {
    title: "mosaik",
    uid: "mosaik",
    tags: ["mosaik"],
    schemaVersion: 39,
    version: 1,
    editable: true,
    graphTooltip: 1,
    refresh: "10s",
    time: { from: "now-1h", to: "now" },
    annotations: { list: [] },
    links: [],
    templating: {
      list: [
        { type: "datasource", name: "datasource", label: "Data source", query: "prometheus", refresh: 1 },
        variable("cluster", "Cluster", "label_values(mosaik_node_info, cluster)"),
        variable("namespace", "Namespace", `label_values(mosaik_node_info{${filterOf(["cluster"])}}, namespace)`),
        variable("job", "Job", `label_values(mosaik_node_info{${filterOf(["cluster", "namespace"])}}, job)`),
        variable("network", "Network", `label_values(mosaik_node_info{${filterOf(SCOPE_LABELS)}}, network)`),
        variable("group", "Group", `label_values(mosaik_group_online{${NETWORK}}, group)`),
      ],
    },
    panels: placed(),
  };
}

export function dashboardText() {
  return `${JSON.stringify(dashboard(), null, 2)}\n`;
}

if (process.argv[1] === fileURLToPath(import.meta.url)) writeFileSync(PATH, dashboardText());
