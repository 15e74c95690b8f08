// The order of the pages. Users see the manual. The internals have a separate sidebar, in the order of their index.
import { posix } from "node:path";
import { listPages, read } from "./pages.mjs";

/** Every page of docs/ except the internals, without `docs/` and `.md`. */
const MANUAL = {
  Start: [
    "start/five-minutes",
    "guides/instead-of",
    "start/concepts",
    "start/guarantees",
    "start/development",
    "start/service",
    "guides/web-application",
    "guides/several-programs",
  ],
  "State machines": ["guides/state", "guides/changing", "guides/workflows", "guides/from-rust"],
  Coordination: ["guides/leader", "guides/locks"],
  Data: ["guides/collections", "guides/sqlite", "guides/sql-tools", "guides/cache", "guides/sharding"],
  "Jobs and messages": ["guides/jobs", "guides/topics", "guides/streams", "guides/services"],
  "Clients and frameworks": [
    "guides/clients",
    "guides/python",
    "guides/frameworks",
    "guides/nestjs",
    "guides/adapters",
  ],
  "Testing and tracing": ["guides/testing", "guides/tracing"],
  "Network and security": [
    "guides/networking",
    "guides/regions",
    "guides/access",
    "guides/tickets",
    "guides/confidential-computing",
  ],
  Deploying: [
    "operating/deploy",
    "operating/kubernetes",
    "operating/one-process",
    "operating/pm2",
    "operating/serve",
    "operating/disks",
    "operating/shutdown",
    "operating/upgrade",
  ],
  Operating: [
    "operating/status",
    "operating/monitoring",
    "operating/logging",
    "operating/limits",
    "operating/troubles",
    "operating/problems",
    "operating/backup",
    "operating/quorum-loss",
  ],
  Reference: [
    "reference/api",
    "reference/options",
    "reference/collections",
    "reference/groups",
    "reference/databases",
    "reference/drivers",
    "reference/clients",
    "reference/backups",
    "reference/errors",
    "reference/metrics",
    "reference/package",
    "reference/support",
  ],
  "Command line": [
    "reference/command",
    "reference/command/inspect",
    "reference/command/data",
    "reference/command/state-machines",
    "reference/command/run",
    "reference/command/nodes",
    "reference/command/repair",
    "reference/command/setup",
  ],
  "For implementers": [
    "reference/gateway",
    "reference/formats",
    "guides/own-store",
    "reference/stores",
    "reference/rust-names",
  ],
};
/** The sections after these start collapsed. */
const EXPANDED_SECTIONS = 2;
const CHANGELOG_ARCHIVE = "docs/changelog-archive.md";
const INTERNALS = "docs/internals";
const INTERNALS_INDEX = `${INTERNALS}/README.md`;

export function manualSidebar() {
  const sections = Object.entries(MANUAL).map(([text, names]) => [text, names.map((name) => `docs/${name}.md`)]);
  const listed = [...sections.flatMap(([, paths]) => paths), CHANGELOG_ARCHIVE];
  const pages = listPages().filter((path) => !isInternal(path));
  for (const path of new Set([...pages, ...listed])) {
    if (!listed.includes(path)) throw new Error(`${path} is not in the sidebar: add it to site/sidebar.mjs`);
    if (!pages.includes(path)) throw new Error(`${path} does not exist: remove it from site/sidebar.mjs`);
  }
  return [
    { text: "Overview and installation", link: "/README" },
    ...sections.map(([text, paths], at) => ({ text, collapsed: at >= EXPANDED_SECTIONS, items: paths.map(itemOf) })),
    {
      text: "Project",
      collapsed: true,
      items: ["CHANGELOG.md", CHANGELOG_ARCHIVE, "SECURITY.md", "CONTRIBUTING.md"].map(itemOf),
    },
  ];
}

/** Pages that the index does not link to come last. */
export function internalsSidebar() {
  const pages = listPages().filter(isInternal);
  const linked = [...read(INTERNALS_INDEX).matchAll(/\]\(([^):]+\.md)\)/g)].map(([, to]) => posix.join(INTERNALS, to));
  const ordered = new Set([
    INTERNALS_INDEX,
    "ARCHITECTURE.md",
    ...linked.filter((path) => pages.includes(path)),
    ...pages,
  ]);
  const isDecision = (path) => path.startsWith(`${INTERNALS}/decisions/`);
  return [
    { text: "For contributors", items: [...ordered].filter((path) => !isDecision(path)).map(itemOf) },
    { text: "Decisions", collapsed: true, items: [...ordered].filter(isDecision).map(itemOf) },
  ];
}

function isInternal(path) {
  return path.startsWith(`${INTERNALS}/`);
}

function itemOf(path) {
  const title = /^# (.+)/.exec(read(path))?.[1];
  if (title === undefined) throw new Error(`${path} must start with a title, for the sidebar`);
  return { text: title.replaceAll("`", ""), link: `/${path.replace(/\.md$/, "")}` };
}
