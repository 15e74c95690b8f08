// The server of `mosaik ui`, over plain HTTP. `test/system/tools/chromium.tools.ts` looks at the page.
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { once } from "node:events";
import { type IncomingMessage, request } from "node:http";
import { connect, createServer } from "node:net";
import { after, before, describe, it } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import type { DashboardData } from "../../../src/cli/ui/dashboard-data.ts";
import { PageServer } from "../../../src/cli/ui/page-server.ts";
import { Network } from "../../../src/index.ts";
import { openSurvey } from "../../../src/inspection/index.ts";
import { buildPage, startMosaik } from "./mosaik.ts";

const PAGE = "<style>b { }</style><script>alert(1)</script>";
const WELL = { network: "shop", networkOptions: "", atMs: 0, verdict: "well", summary: "healthy" } as const;
const NOTHING = { problems: [], notes: [], groups: [], nodes: [], streams: [], services: [], events: [] } as const;

type Headers = Readonly<Record<string, string>>;

/** Asks a server on loopback, and returns the answer without its body. */
async function ask(url: string, path: string, headers: Headers = {}, method = "GET"): Promise<IncomingMessage> {
  const { port, hash } = new URL(url);
  const authorization = `Bearer ${hash.slice(1)}`;
  const asked = request({ host: "127.0.0.1", port, path, method, headers: { authorization, ...headers } });
  const [answer] = await once(asked.end(), "response");
  return answer;
}

async function textOf(answer: IncomingMessage): Promise<string> {
  return (await answer.setEncoding("utf8").toArray()).join("");
}

/** The statuses that an open page gets. */
async function* statusesOf(url: string): AsyncGenerator<DashboardData, void, void> {
  let rest = "";
  for await (const text of (await ask(url, "/statuses")).setEncoding("utf8")) {
    const lines = `${rest}${text}`.split("\n");
    rest = lines.pop() ?? "";
    for (const line of lines) if (line !== "") yield JSON.parse(line);
  }
}

describe("the page's server", () => {
  let server: PageServer;
  before(async () => {
    server = await PageServer.listen(PAGE, 0);
  });
  after(() => server.close());

  const refused: readonly (readonly [what: string, code: number, path: string, headers: Headers, method?: string])[] = [
    ["another name that leads here", 403, "/", { host: "evil.example" }],
    ["another name that begins like ours", 403, "/statuses", { host: "127.0.0.1.evil.example:80" }],
    ["another site's page", 403, "/statuses", { origin: "https://evil.example" }],
    ["a page on another port", 403, "/statuses", { origin: "http://127.0.0.1:3000" }],
    ["a file's page", 403, "/statuses", { origin: "null" }],
    ["another site's image or frame", 403, "/", { "sec-fetch-site": "cross-site" }],
    ["another port's image or frame", 403, "/", { "sec-fetch-site": "same-site" }],
    ["no token", 401, "/statuses", { authorization: "" }],
    ["a wrong token", 401, "/statuses", { authorization: `Bearer ${"x".repeat(32)}` }],
    ["a change", 405, "/statuses", {}, "POST"],
    ["another path", 404, "/../../etc/passwd", {}],
  ];
  for (const [what, code, path, headers, method] of refused) {
    it(`refuses ${what} with ${code}`, async () => {
      const answer = await ask(server.url, path, headers, method);
      equal(answer.statusCode, code);
      ok(!(await textOf(answer)).includes("<"));
    });
  }

  for (const host of ["127.0.0.1:1", "localhost", "localhost:8080", "[::1]:80"]) {
    it(`serves the page as ${host}, also over a forwarded port`, async () => {
      const answer = await ask(server.url, "/", { host, origin: `http://${host}`, "sec-fetch-site": "same-origin" });
      deepEqual([answer.statusCode, await textOf(answer)], [200, PAGE]);
    });
  }

  it("lets the page run its own script alone, and be in no frame", async () => {
    const answer = await ask(server.url, "/");
    answer.resume();
    const policy = String(answer.headers["content-security-policy"]);
    // openssl dgst -sha256 -binary | base64
    match(policy, /default-src 'none'; script-src 'sha256-bhHHL3z2vDgxUt0W3dWQOrprscmda2Y5pLsLg4GF\+pI='; /);
    match(policy, /frame-ancestors 'none'/);
    ok(!policy.includes("unsafe"));
  });

  it("says that a port is taken", async () => {
    const port = Number(new URL(server.url).port);
    const error = await PageServer.listen(PAGE, port).catch((cause) => cause);
    deepEqual([error.exitCode, error.code], [2, "address-in-use"]);
  });
});

describe("pages that are open", () => {
  it("share one poll at a time, and polling stops without them", async () => {
    const server = await PageServer.listen(PAGE, 0);
    const ended = new AbortController();
    const looks: ((clusterStatus: DashboardData) => void)[] = [];
    const look = (): Promise<DashboardData> => new Promise((resolve) => looks.push(resolve));
    const following = server.follow(look, 0, ended.signal);
    const pages = Array.from({ length: 5 }, () => statusesOf(server.url));
    let next: Promise<IteratorResult<DashboardData, void>>[] = [];
    try {
      await ask(server.url, "/").then(textOf);
      equal(looks.length, 0);
      next = pages.map((page) => page.next());
      for (let atMs = 1; atMs <= 3; atMs++) {
        while (looks.length < atMs) await turn();
        // The other pages and their requests come while the nodes are asked.
        await ask(server.url, "/").then(textOf);
        equal(looks.length, atMs);
        looks[atMs - 1]?.({ ...WELL, ...NOTHING, atMs });
        const seen = await Promise.all(next);
        deepEqual(
          seen.map(({ value }) => value?.atMs),
          pages.map(() => atMs),
        );
        next = pages.map((page) => page.next());
      }
    } finally {
      ended.abort();
      await following;
      await server.close();
      await Promise.allSettled(next);
    }
  });
});

describe("mosaik ui", () => {
  it("keeps one link to a node, even if its address is a host name", async () => {
    const network = await Network.create("shop", { listen: "127.0.0.1:0", logger: false });
    const [address = ""] = network.status().addresses;
    let links = 0;
    const relay = createServer((socket) => {
      links++;
      const [host, port] = address.split(":");
      const other = connect(Number(port), host);
      for (const end of [socket, other]) end.on("error", () => {});
      socket.pipe(other).pipe(socket);
    });
    await once(relay.listen(0, "127.0.0.1"), "listening");
    const { port } = relay.address() as { readonly port: number };
    const common = { network: "shop", secret: undefined, graceMs: 10_000, timeoutMs: 20_000 };
    const { surveyor, close } = openSurvey({ ...common, addresses: `localhost:${port}` });
    try {
      for (let looks = 1; looks <= 3; looks++) equal((await surveyor.poll()).reports.length, 1);
      equal(links, 1);
    } finally {
      await close();
      await network.close();
      relay.close();
    }
  });

  it("prints an address, shows what `mosaik status` says, and ends when it is asked to", async () => {
    buildPage();
    const secret = "a secret of this test only";
    const network = await Network.create("shop", { secret, listen: "127.0.0.1:0", logger: false, nodeName: "ada" });
    const groupSecret = "the secret of the group billing";
    await network.collections.join("billing", { expect: 1, secret: groupSecret }).when.online();
    const env = { MOSAIK_NETWORK: "shop", MOSAIK_SECRET: secret, MOSAIK_GROUP_SECRET: groupSecret };
    const at = network.status().addresses.join();
    const child = startMosaik(["ui", "--json", "--at", at], { env });
    try {
      const [line] = await once(child.stdout?.setEncoding("utf8") ?? child, "data");
      const { version, url } = JSON.parse(line);
      equal(version, 1);
      match(await textOf(await ask(url, "/")), /^<!doctype html>/);
      for await (const { verdict, nodes, groups, networkOptions } of statusesOf(url)) {
        deepEqual([verdict, nodes.map(({ name }) => name)], ["well", ["ada"]]);
        deepEqual([groups[0]?.name, groups[0]?.leader], ["billing", "ada"]);
        equal(networkOptions, ` --network shop --at ${at}`);
        break;
      }
      equal(network.discovery.peers().length, 0);
      const exit = once(child, "exit");
      child.kill("SIGTERM");
      // Windows cannot deliver the signal, and terminates the process instead.
      deepEqual(await exit, process.platform === "win32" ? [null, "SIGTERM"] : [0, null]);
    } finally {
      child.kill("SIGKILL");
      await network.close();
    }
  });
});
