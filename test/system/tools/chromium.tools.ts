// The page of `mosaik ui` in a browser, on a group of real processes that loses one after the other.
import { deepEqual, equal, match, ok } from "node:assert/strict";
import type { ChildProcess } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { type Browser, chromium, type Locator, type Page } from "playwright-core";
import type { DashboardData } from "../../../src/cli/ui/dashboard-data.ts";
import { PageServer } from "../../../src/cli/ui/page-server.ts";
import { readPage } from "../../../src/cli/ui/read-page-file.ts";
import { Network } from "../../../src/index.ts";
import type { GroupSummary, RoleSummary } from "../../../src/inspection/index.ts";
import { issueJwt, jwtValidator } from "../../../src/tickets/index.ts";
import { buildPage, startMosaik } from "../../features/cli/mosaik.ts";
import { forkProgram, kill, nextMessage } from "../../support/children.ts";
import { examine, LOOKS, open } from "./browser.ts";
import { tool } from "./programs.ts";

const SECRET = "a secret for the tests of the page";
const HOSTILE = "<img src=x onerror=alert(1)>";

interface Node {
  readonly process: ChildProcess;
  readonly address: string;
}

let browser: Browser;
before(async () => {
  buildPage();
  browser = await chromium.launch({ executablePath: tool("chromium").path });
});
after(() => browser.close());

const nodes: Node[] = [];
let ui: ChildProcess;
let page: Page;
let complaints: readonly string[];

/** The second node reads its stream too slowly. */
async function start(name: string, listen = "127.0.0.1:0"): Promise<Node> {
  const started = forkProgram(
    "test/features/cli/status-process.ts",
    [name, nodes[0]?.address ?? "", listen, nodes.length === 1 ? "slow" : "quick", "<b>quote</b>"],
    { MOSAIK_SECRET: SECRET },
  );
  const address = await nextMessage<string>(started);
  const node = { process: started, address };
  nodes.push(node);
  return node;
}

/** Waits until the page says this in its first sentence. */
function headline(text: string): Promise<void> {
  return page.locator("h1", { hasText: text }).waitFor();
}

function rowsOf(name: string): Locator {
  return page.locator("section[aria-labelledby=nodes] tbody tr", { hasText: name });
}

function eventsWith(text: string | RegExp): Locator {
  return page.locator("section[aria-labelledby=events] tr", { hasText: text }).first();
}

before(async () => {
  for (const name of ["ada", "bob", HOSTILE]) await start(name);
  await Promise.all(nodes.map(({ process: started }) => nextMessage(started)));
  const env = { MOSAIK_NETWORK: "shop", MOSAIK_SECRET: SECRET, MOSAIK_BOOTSTRAP: nodes[0]?.address ?? "" };
  ui = startMosaik(["ui", "--timeout", "10s"], { env });
  const [url] = await once(ui.stdout?.setEncoding("utf8") ?? ui, "data");
  ({ page, complaints } = await open(browser, url.trim()));
});
after(() => {
  for (const { process: started } of [...nodes, { process: ui }]) started.kill("SIGKILL");
});

describe("the page of a group that is well", () => {
  it("reports a healthy network, and each node's role", async () => {
    await headline("Healthy");
    match(await page.title(), /^shop: healthy$/);
    const roles = (await rowsOf("").allInnerTexts()).join(" ").match(/leader|voter|learner|unreachable/g) ?? [];
    deepEqual(roles.sort(), [...Array(3).fill("leader"), ...Array(6).fill("voter")]);
  });

  it("shows slow consumers, the holders of contended locks, and the group's contents", async () => {
    const rowsIn = (section: string): Locator => page.locator(`section[aria-labelledby=${section}] tbody tr`);
    const slow = rowsIn("streams").filter({ hasText: /\d %/ });
    await slow.first().waitFor();
    match((await rowsIn("streams").first().textContent()) ?? "", /prices.*bob/);
    await rowsIn("services")
      .filter({ hasText: /^<b>quote<\/b>.*ada, bob/ })
      .waitFor();
    await rowsIn("gateways")
      .filter({ hasText: /^stock.*ada, bob.*00000 / })
      .waitFor();
    await rowsIn("locks")
      .filter({ hasText: /counts.*stock.*2$/ })
      .waitFor();
    await rowsIn("collections")
      .filter({ hasText: /stock.*\d KiB of.*levels map 50.*counts locks 1/ })
      .waitFor();
    const stock = page.locator("figure", { hasText: "stock" });
    match((await stock.textContent()) ?? "", /Writes\/slatest \d+, highest \d+.*Mean latencylatest .* ms?, highest/);
    match((await stock.locator("path:not([class])").first().getAttribute("d")) ?? "", /^M[\d.]+ [\d.]+[Lh]/);
    await examine(page, "healthy");
  });

  it("shows names as text, and the token nowhere", async () => {
    equal(await rowsOf(HOSTILE).count(), 1);
    equal(await page.locator("img").count(), 0);
    equal(new URL(page.url()).hash, "");
  });

  it("keeps focus and selection while it is updated, and can be paused by keyboard", async () => {
    const seen = page.locator(".seen");
    await page.keyboard.press("Tab");
    await page.evaluate('getSelection().selectAllChildren(document.querySelector("tbody th"))');
    const state = '[getSelection().toString(), document.activeElement.textContent, "" + getSelection().isCollapsed]';
    const first = await page.evaluate(state);
    const time = (await seen.textContent()) ?? "";
    await page.locator(".seen", { hasNotText: time }).waitFor();
    deepEqual(await page.evaluate(state), first);
    match(String(first), /,Pause,false$/);
    await page.keyboard.press("Enter");
    await page.locator(".seen", { hasText: "paused" }).waitFor();
    await page.keyboard.press("Enter");
    await page.locator(".seen", { hasText: "as of" }).waitFor();
  });
});

// The tests build on each other: the group loses one node after the other.
describe("the page of a group that loses its nodes", () => {
  it("names a lost voter, and what to do", async () => {
    await kill((nodes[2] as Node).process);
    await headline("Degraded, one more failure will stop writes");
    const problem = page.locator("section[aria-labelledby=problems] li").first();
    match(
      (await problem.textContent()) ?? "",
      /voter <img .*> at 127\.0\.0\.1:\d+ has been unreachable since .*Restart it/s,
    );
    await problem.getByRole("button", { name: "Copy mosaik status jobs" }).waitFor();
    await page.locator("figure", { hasText: "stock" }).locator(".marks .silent").first().waitFor();
    await eventsWith(`${HOSTILE} became unreachable`).waitFor();
    await examine(page, "degraded");
  });

  it("shows a node once that came back with another identity at its address", async () => {
    await start(HOSTILE, nodes[2]?.address);
    await headline("Healthy");
    equal(await rowsOf(HOSTILE).count(), 1);
    match((await rowsOf(HOSTILE).textContent()) ?? "", /voter/);
    // The predecessor gets a suffix.
    await eventsWith(/>#[0-9a-f]+ became unreachable/).waitFor();
  });

  it("works without a majority", async () => {
    await kill((nodes[1] as Node).process);
    await kill((nodes[3] as Node).process);
    await headline("3 of 3 groups cannot accept writes");
    await page.getByRole("button", { name: "Copy mosaik recover orders" }).waitFor();
    await examine(page, "down");
  });

  it("reports that no node could be reached", async () => {
    await kill((nodes[0] as Node).process);
    await headline("No node could be queried");
    await examine(page, "unknown");
    deepEqual(complaints, []);
  });

  it("says that it is old once the command has ended", async () => {
    ui.kill("SIGTERM");
    await headline("This data is out of date");
    await examine(page, "old");
  });
});

describe("the page of a network with tickets", () => {
  it("shows which ticket admits each node, which nodes are rejected, and what a rotation waits for", async () => {
    const folder = mkdtempSync(join(tmpdir(), "mosaik-page-"));
    const key = randomBytes(32);
    writeFileSync(join(folder, "key"), JSON.stringify({ kty: "oct", k: key.toString("base64url") }));
    const all: Network[] = [];
    const subjects = { ada: "orders", bob: `${HOSTILE}${"x".repeat(150)}`, cyd: "reports" };
    for (const [nodeName, subject] of Object.entries(subjects)) {
      const network = await Network.create("shop", {
        ...{ nodeName, secret: SECRET, listen: "127.0.0.1:0", logger: false, bootstrap: all[0]?.status().addresses },
        tickets: (peer) => issueJwt({ key, peer, subject, expiresInMs: 3_600_000 }),
        require: { ticket: jwtValidator({ keys: key }) },
      });
      all.push(network);
    }
    const [ada, bob, cyd] = all as [Network, Network, Network];
    const env = { MOSAIK_NETWORK: "shop", MOSAIK_SECRET: SECRET, MOSAIK_ISSUER_KEY_FILE: join(folder, "key") };
    const own = startMosaik(["ui", "--at", ada.status().addresses.join()], { env });
    try {
      const seen = await open(browser, String(await once(own.stdout ?? own, "data")).trim());
      const rows = seen.page.locator("section[aria-labelledby=admissions] tbody tr");
      await rows.filter({ hasText: /^cyda token for reportsin \d+ min$/ }).waitFor();
      await rows.filter({ hasText: `a token for ${HOSTILE}` }).waitFor();
      await ada.update({ secret: [`${SECRET}, new`, SECRET] });
      await bob.update({ require: { ticket: jwtValidator({ keys: key }), where: ({ id }) => id !== cyd.peerId } });
      await rows.filter({ hasText: "not admitted at bob" }).waitFor();
      await seen.page.getByText(/last step is not safe yet: bob/).waitFor();
      await examine(seen.page, "tickets");
      deepEqual(seen.complaints, []);
      await seen.page.close();
    } finally {
      own.kill("SIGKILL");
      await Promise.all(all.map((network) => network.close()));
      rmSync(folder, { recursive: true });
    }
  });
});

/** Opens a page that is served this data. */
async function showing(
  data: DashboardData,
  check: (seen: Awaited<ReturnType<typeof open>>) => Promise<void>,
): Promise<void> {
  const server = await PageServer.listen(readPage(), 0);
  const ended = new AbortController();
  const following = server.follow(async () => data, 1_000, ended.signal);
  try {
    const seen = await open(browser, server.url);
    await check(seen);
    await seen.page.close();
  } finally {
    ended.abort();
    await following;
    await server.close();
  }
}

describe("the page of a large network", () => {
  for (const [groupCount, nameLength] of [
    [3, 1],
    [100, 1],
    [4, 12],
  ] as const) {
    it(`fits 40 nodes and ${groupCount} groups, with ${nameLength === 1 ? "short" : "long"} names`, async () => {
      await showing(largeClusterStatus(groupCount, nameLength), async (large) => {
        await large.page.locator("tbody tr", { hasText: "node-39" }).waitFor();
        await examine(large.page, `large-${groupCount}-${nameLength}`, LOOKS.slice(0, 2));
        deepEqual(large.complaints, []);
      });
    });
  }
});

it("shows each symptom, a database's writer lock and its free space", async () => {
  const status = largeClusterStatus(2, 1);
  const [jobs, sales] = status.groups as [GroupSummary, GroupSummary];
  const queue = {
    ...{ name: "tickets", workers: 1, isPaused: false },
    counts: { waiting: 2, delayed: 0, blocked: 0, running: 1, done: 0, failed: 0, cancelled: 0 },
    stall: { lengthMs: 240_000, job: { id: HOSTILE, worker: "bob", ageMs: 300_000 } },
  };
  const database = {
    ...{ bytes: 2 ** 20, copies: [], fullestVolume: { node: "cyd", freeBytes: 0 } },
    writerLock: { holder: "ada", heldMs: 12_000, waiting: 99 },
  };
  const failures = [{ code: "group-offline", node: "bob", count: 12 }];
  const calls = { count: 90, failed: 12, failures, slowest: { ms: 10_000, node: "bob" } };
  const instability = {
    failovers: 0,
    losses: [{ node: "ada", reason: "blocked", count: 2, blockedMs: 2_600 }],
    reconnections: [{ between: ["ada", "cyd"], count: 4 }],
  };
  const groups = [
    { ...jobs, collections: jobs.collections && { ...jobs.collections, queueCount: 1, queues: [queue] } },
    { ...sales, collections: null, database, calls, instability },
  ];
  await showing({ ...status, groups }, async (seen) => {
    const firstRowOf = (section: string) =>
      seen.page.locator(`section[aria-labelledby=${section}] tbody tr`).first().textContent();
    equal(await firstRowOf("stalled-queues"), `group-0/tickets4 min${HOSTILE}bob5 min`);
    equal(await firstRowOf("calls"), "group-19010.0 s on bob12group-offline: 12 on bob");
    match(
      (await firstRowOf("instability")) ?? "",
      /^group-1ada lost the leadership 2 times, .* blocked for up to 2\.6 s$/,
    );
    equal(await firstRowOf("locks"), "databasewriter lockgroup-1ada12 s99");
    equal(await firstRowOf("databases"), "group-11 MiB0 KiB on cyd–");
    await examine(seen.page, "blocked", LOOKS.slice(0, 2));
    deepEqual(seen.complaints, []);
  });
});

function failingQueueStatus(): DashboardData {
  const status = largeClusterStatus(12, 1);
  const groups = status.groups.map(
    (group, at): GroupSummary => ({
      ...group,
      calls: { count: 9, failed: at === 7 ? 1 : 0, failures: [], slowest: { ms: at, node: "ada" } },
      ...(at === 2 && { database: { bytes: 24 * 1_024, copies: [] } }),
      ...(at === 3 && { takesWrites: false, leader: null, voters: 0, votersConnected: 0 }),
    }),
  );
  const problem = {
    code: "queue-failing",
    level: "advisory",
    message: "all attempts fail",
    sinceMs: status.atMs,
  } as const;
  const event = {
    atMs: status.atMs,
    type: "leader",
    code: null,
    message: "checkout-api-7d9f8b6c5d-x2k9p became leader",
  };
  return {
    ...{
      ...status,
      groups,
      nodes: status.nodes.slice(0, 1),
      streams: [],
      services: [],
      networkOptions: " --network shop",
    },
    problems: [{ ...problem, groups: ["group-9"], queue: "Ada's mails" }],
    events: [{ ...event, group: "checkout-reservations" }],
  };
}

describe("the page of twelve groups, one of which has a failing queue", () => {
  const data = failingQueueStatus();
  const within = (shown: Page, section: string, selector: string): Locator =>
    shown.locator(`section[aria-labelledby=${section}] ${selector}`);
  const check = (what: string, look: (shown: Page) => Promise<void>, shownData = data) =>
    it(what, () =>
      showing(shownData, async (seen) => {
        await seen.page.locator(".seen").waitFor();
        await look(seen.page);
      }),
    );

  check("suggests the command that lists the queue's jobs", async (shown) => {
    deepEqual(await within(shown, "problems", ".command code").allTextContents(), [
      "mosaik jobs list 'group-9/Ada'\\''s mails' --network shop",
    ]);
  });

  check("marks that group, and lists it before the healthy ones", async (shown) => {
    const row = within(shown, "groups", "tbody th").nth(1);
    deepEqual([await row.textContent(), await row.locator(".sign.degraded").count()], [" group-9 has a problem", 1]);
  });

  check("shows its chart first", async (shown) => {
    deepEqual(await shown.locator("figcaption").allTextContents(), ["group-9", "group-0", "group-1"]);
  });

  check("sorts the calls by name, after those with failures", async (shown) => {
    deepEqual((await within(shown, "calls", "tbody th").allTextContents()).slice(0, 3), [
      "group-7",
      "group-0",
      "group-1",
    ]);
  });

  check("shows a small database in KiB", async (shown) => {
    equal(await within(shown, "databases", "[data-label=Size]").textContent(), "24 KiB");
  });

  check("counts no voters for a group that has not formed", async (shown) => {
    equal(await within(shown, "groups", "[data-label=Voters]").first().textContent(), " none yet");
  });

  check("keeps an event's group on one line on a phone", async (shown) => {
    await shown.setViewportSize({ width: 390, height: 900 });
    const box = await within(shown, "events", "td:last-child").boundingBox();
    ok(box !== null && box.width > 200 && box.height < 30, JSON.stringify(box));
    await examine(shown, "failing-queue", LOOKS.slice(0, 2));
  });

  check(
    "shows an outage once no node answers",
    async (shown) => {
      equal(await shown.locator(".verdict.down .sign.down").count(), 1);
      await examine(shown, "no-answer", LOOKS.slice(0, 2));
    },
    { ...data, verdict: "unknown", summary: "no node could be queried", groups: [], problems: [], nodes: [] },
  );
});

it("keeps numbers whole and text apart, with the names of Kubernetes pods", async () => {
  const pod = (text: string): string => text.replace(/node-(\d+)/g, "checkout-api-7d9f8b6c5d-x2k9$1");
  const large = JSON.stringify(largeClusterStatus(4, 1)).replace(/group-(\d)/g, "checkout-reservations-$1");
  const status: DashboardData = JSON.parse(pod(large));
  const [first, second] = [pod("node-0"), pod("node-1")];
  const failures = [first, second].map((node) => ({ code: "group-offline", node, count: 12_345 }));
  const calls = { count: 12_345, failed: 12_345, failures, slowest: { ms: 10_000, node: first } };
  const counts = { waiting: 12_345, delayed: 999, blocked: 999, running: 999, done: 1e7, failed: 999, cancelled: 999 };
  const queues = [{ name: "confirmation-mails", workers: 3, isPaused: false, oldestWaitingMs: 9e5, lag: 999, counts }];
  const gateway = { requests: 12_345, rejected: 999, calls: 1, repeats: 999, openRequests: 1, watches: 999 };
  const gateways = [first, second].map((node) => ({ node, ...gateway }));
  const sessions = { count: 12_345, bytes: 2 ** 24, isFull: true };
  const copies = [{ node: second, bytes: 2 ** 30, totalBytes: 2 ** 32 }];
  const database = { bytes: 2 ** 32, copies, fullestVolume: { node: first, freeBytes: 2 ** 36 } };
  const groups = status.groups.map((group) => ({
    ...{ ...group, calls, database, votersConnected: 2, missing: [first] },
    collections: group.collections && { ...group.collections, queueCount: 1, queues, gateways, sessions },
  }));
  const silent = groups.map(({ id }) => ({ id, role: "silent" as const }));
  const nodes = status.nodes
    .slice(0, 3)
    .map((node, at) => (at === 0 ? { ...node, hasAnswered: false, groups: silent } : node));
  const message = "jobs keep failing: see `mosaik jobs list 'Ada'\\''s shop/mails' --state failed`";
  const problems = [{ code: "jobs", level: "advisory" as const, message, sinceMs: status.atMs, groups: [] }];
  const data = { ...status, groups, nodes, problems, networkOptions: " --network shop --at 10.0.0.1:7000" };
  await showing(data, async (seen) => {
    await seen.page
      .getByText("mosaik jobs list 'Ada'\\''s shop/mails' --state failed --network shop --at 10.0.0.1:7000")
      .waitFor();
    await examine(seen.page, "pods", LOOKS.slice(0, 2));
    const waiting = seen.page.locator("section[aria-labelledby=queues] td[data-label=Waiting]").first();
    equal(await waiting.getByTitle("12,345").textContent(), "12K");
    await seen.page.getByText("Totals cover only the servers and callers that are running.").waitFor();
  });
});

/** The status of 40 nodes. Each group has three voters, and all others follow. All nodes read three streams, and each tenth one is slow. */
function largeClusterStatus(groupCount: number, nameLength: number): DashboardData {
  const atMs = 1_800_000_000_000;
  const nameOf = (kind: string, at: number): string => `${kind.repeat(nameLength)}-${at}`;
  const roleOf = (node: number, group: number): RoleSummary =>
    node === group % 40 ? "leads" : (node - group + 4_000) % 40 < 3 ? "votes" : "follows";
  const groups = Array.from({ length: groupCount }, (_, at) => ({
    ...{
      id: `${at}`,
      name: nameOf("group", at),
      takesWrites: true,
      isElecting: false,
      leader: nameOf("node", at % 40),
    },
    ...{ voters: 3, votersConnected: 3, missing: [], lag: 12_345, position: 9, perSecond: 1_234.5 },
    collections: {
      ...{ bytes: 2 ** 25, bytesMax: 2 ** 26, count: 99, lockCount: 99, waiting: 70 },
      listed: Array.from({ length: 64 }, (_, one) => ({ name: nameOf("map", one), kind: "map", entries: one * 100 })),
      locks: Array.from({ length: 10 }, (_, token) => ({
        ...{
          collection: nameOf("lock", at),
          key: nameOf("key", token),
          token,
          holder: nameOf("node", token),
          holders: 1,
        },
        ...{ sinceMs: atMs - token * 9_000, waiting: token },
      })),
    },
  }));
  const nodes = Array.from({ length: 40 }, (_, at) => ({
    ...{ id: `${at}`, name: nameOf("node", at), address: `10.0.0.${at}:7000`, hasAnswered: true, reason: null },
    ...{ heardMs: atMs, upMs: 86_400_000, memoryBytes: 2 ** 31, diskFreeBytes: 2 ** 36, software: "0.1.0" },
    tags: at % 2 === 0 ? ["eu-west", nameOf("tag", at)] : [],
    groups: groups.map(({ id }, group) => ({ id, role: roleOf(at, group), isObserver: at % 2 === 0 })),
  }));
  const streams = Array.from({ length: 3 }, (_, at) => ({
    ...{ name: nameOf("stream", at), sent: 1_000_000, missed: 0 },
    producers: [nameOf("node", at)],
    consumers: nodes.map(({ name }) => name),
    links: nodes.map(({ id, name }, node) => ({
      ...{ producer: nameOf("node", at), consumer: name, consumerId: id, sent: 25_000, missed: node, queued: node },
      share: node % 10 === 0 ? 0.5 : 1,
    })),
  }));
  const services = Array.from({ length: 3 }, (_, at) => ({
    ...{ name: nameOf("service", at), calls: 1_000_000, failed: at, unanswered: at, inFlight: 12, queued: at },
    ...{ perSecond: 12_000, failedPerSecond: at * 4_000, p50Ms: 0.43, p99Ms: 2_400 },
    servers: nodes.slice(0, at * 5).map(({ name }) => name),
    callers: nodes.map(({ name }) => name),
  }));
  const steps = Array.from({ length: 180 }, (_, step) => (step % 50 < 5 ? null : 1_000 + (step % 7) * 100));
  const history = {
    ...{ fromMs: atMs - 900_000, stepMs: 5_000, leftOut: Math.max(0, groupCount - 12) },
    groups: groups.slice(0, 12).map(({ name }) => ({ name, writes: steps, callMs: steps })),
  };
  const verdict = {
    verdict: "well",
    summary: "healthy",
    problems: [],
    notes: [],
    events: [],
  } as const;
  return { network: "shop", networkOptions: "", atMs, ...verdict, groups, nodes, streams, services, history };
}
