import { deepEqual, doesNotMatch, equal, match } from "node:assert/strict";
import { once } from "node:events";
import { createServer, type RequestListener, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { after, before, describe, it } from "node:test";
import { gateway } from "../../../src/gateway/index.ts";
import { defineMachine, Network, Rejection } from "../../../src/index.ts";
import { freePorts } from "../../support/children.ts";
import { runMain, startMain } from "./in-process.ts";
import { post, TOKEN } from "./serve-kit.ts";

const READER = "reader";
const Till = defineMachine("till", {
  idempotency: { keepMs: 3_600_000 },
  state: () => ({ cents: 0 }),
  commands: {
    add: (till, cents: number) => (till.cents += cents),
    reset: (till) => {
      till.cents = 0;
    },
    refuse: (_, data: unknown) => {
      throw new Rejection("closed\u001b[2J", data);
    },
    repeat: (_, count: number) => "x".repeat(count),
    crash: () => {
      throw new Error("a bug");
    },
  },
  queries: {
    hidden: () => {
      throw new Rejection("secret", { until: 2030 });
    },
    opaque: () => {
      throw new Rejection("opaque", () => {});
    },
    broken: () => {
      throw new Error("a bug");
    },
    cents: (till) => till.cents,
    echo: (_, value: string | object) => value,
    repeat: (_, count: number) => "x".repeat(count),
  },
});

describe("`mosaik query` and `mosaik execute`", () => {
  const servers: Server[] = [];
  let network: Network;
  let url: string;

  async function listen(listener: RequestListener): Promise<string> {
    const server = createServer(listener).listen(0, "127.0.0.1");
    servers.push(server);
    await once(server, "listening");
    return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  }
  const run = (method: string, ...args: string[]) =>
    runMain([method, "till", "--url", url, ...args], { MOSAIK_HTTP_TOKEN: TOKEN });
  const cents = async () => Number((await run("query", "cents")).stdout);

  before(async () => {
    network = await Network.create("shop", { listen: "127.0.0.1:0", logger: false });
    const group = network.collections.join("shop", { expect: 1 });
    const till = network.groups.join("till", { machine: Till, expect: 1 });
    await Promise.all([group.when.online(), till.when.online()]);
    const grants = new Map([
      [TOKEN, { id: "support", write: ["till"] }],
      [READER, { id: "viewer", read: ["till"] }],
    ]);
    url = await listen(gateway({ group, collections: [], machines: [till], authorize: (token) => grants.get(token) }));
  });
  after(async () => {
    for (const server of servers) server.close().closeAllConnections();
    await network.close();
  });

  it("take a name, a name with its input, or JSON", async () => {
    match((await run("execute", "reset")).stderr, /^applied at position \d+$/m);
    equal((await run("execute", "add", "5")).stdout, "5\n");
    equal((await run("execute", '\ufeff{"add": 2}\r\n')).stdout, "7\n");
    equal((await run("query", '"cents"')).stdout, "7\n");
    match((await run("query", "cents", "--json")).stdout, /^\{"version":1,"position":\d+,"result":7\}\n$/);
  });

  it("run a command once for each `--idempotency-key`", async () => {
    const before = await cents();
    const add = (input: string, key: string) => run("execute", "add", input, "--idempotency-key", key);
    for (const _ of [1, 2]) equal((await add("5", "a")).stdout, `${before + 5}\n`);
    const [reused, empty] = [await add("6", "a"), await add("5", "")];
    match(reused.stderr, /was used for a different command/);
    deepEqual([reused.exitCode, empty.exitCode, await cents()], [1, 2, before + 5]);
  });

  it("keep types with `--typed`, and treat tags as data without it", async () => {
    const value = '{"$bigint":"12345678901234567890"}';
    equal((await run("query", "echo", value, "--typed")).stdout, `${value}\n`);
    equal((await run("query", "echo", value)).stdout, `${value}\n`);
  });

  it("exit with 1 for a rejection, whose text cannot steer the terminal", async () => {
    const { exitCode, stderr } = await run("execute", "refuse", '"\\u009b2J"');
    deepEqual([exitCode, stderr], [1, 'mosaik: `till` rejected it: closed\\u001b[2J "\\u009b2J"\n']);
    const { error } = JSON.parse((await run("execute", "refuse", "[1]", "--json")).stdout);
    deepEqual([error.code, error.reason, error.data], ["command-rejected", "closed\u001b[2J", [1]]);
    equal((await run("query", "echo", '"\\u009b\\u202e"')).stdout, '"\\u009b\\u202e"\n');
  });

  it("exit with 1 if a command or query throws", async () => {
    const crashed = await run("execute", "crash");
    match(crashed.stderr, /`crash` threw an error and had no effect/);
    const broken = await run("query", "broken");
    match(broken.stderr, /a bug/);
    deepEqual([crashed.exitCode, broken.exitCode], [1, 1]);
  });

  it("print the reason and data of a query's rejection", async () => {
    const { exitCode, stderr } = await run("query", "hidden");
    deepEqual([exitCode, stderr], [1, 'mosaik: `till` rejected it: secret {"until":2030}\n']);
    const { error } = JSON.parse((await run("query", "hidden", "--json")).stdout);
    deepEqual([error.code, error.reason, error.data], ["query-rejected", "secret", { until: 2030 }]);
    equal((await run("query", "opaque")).stderr, "mosaik: `till` rejected it: opaque\n");
  });

  it("exit with 2 for invalid input, and change nothing", async () => {
    const before = await cents();
    for (const [args, expected] of [
      [["{add: 5}"], /the command is not valid JSON/],
      [["add", "five"], /the input is not valid JSON/],
      [["add", "12345678901234567890"], /too large or too precise/],
      [['{"add": 5}', "5"], /INPUT must follow a name/],
      [[""], /the command is empty/],
      [["ad", "5"], /add/],
      [["add", "5", "--url", "127.0.0.1:1"], /`--url` must be/],
      [["add", "5", "--timeout", "2m"], /`--timeout` must be from 1ms to 60s/],
      [["add", "5", "--token", TOKEN], /use MOSAIK_HTTP_TOKEN_FILE/],
    ] as const) {
      const { exitCode, stderr } = await run("execute", ...args);
      match(stderr, expected);
      equal(exitCode, 2, stderr);
    }
    match((await runMain(["query", "till", "cents"])).stderr, /pass `--url URL`/);
    match((await runMain(["query", "till", "cents", "--url", url])).stderr, /set MOSAIK_HTTP_TOKEN_FILE/);
    equal(await cents(), before);
  });

  it("need the `write` grant only to execute", async () => {
    const before = await cents();
    const as = (token: string, ...args: string[]) => runMain([...args, "--url", url], { MOSAIK_HTTP_TOKEN: token });
    const denied = await as(READER, "execute", "till", "add", "1");
    match(denied.stderr, /may not write "till"/);
    equal(denied.exitCode, 1);
    equal((await as(READER, "query", "till", "cents")).stdout, `${before}\n`);
    const unknown = await as("a-token-of-another-gateway", "execute", "till", "add", "1");
    match(unknown.stderr, /check MOSAIK_HTTP_TOKEN/);
    doesNotMatch(unknown.stderr, /another-gateway/);
    equal(unknown.exitCode, 3);
  });

  it("cut a large result and say so, but an applied command still exits with 0", async () => {
    const { exitCode, stdout, stderr } = await run("query", "repeat", "1500000");
    deepEqual([exitCode, stdout.length], [1, 1_000_001]);
    match(stderr, /the result is cut/);
    const executed = await run("execute", "repeat", "1000000", "--json");
    const { isCut, result, resultStart } = JSON.parse(executed.stdout);
    deepEqual([executed.exitCode, isCut, result, resultStart.length], [0, true, undefined, 1_000_000]);
  });

  it("exit with 3 if no gateway listens", async () => {
    const closed = `http://127.0.0.1:${await freePorts(1)}`;
    const { exitCode, stdout } = await run("execute", "reset", "--url", closed, "--timeout", "300ms", "--json");
    match(stdout, /"outcome":"not-applied"/);
    equal(exitCode, 3);
  });

  it("apply a command once, and exit with 4, if a proxy repeats it and loses the reply", async () => {
    const before = await cents();
    const proxy = await listen(async (request, response) => {
      const body = JSON.parse(await text(request));
      for (let copy = 0; copy < 2; copy++) await (await post(url, body)).text();
      response.destroy();
    });
    const { exitCode, stderr } = await run("execute", "add", "1", "--url", proxy);
    match(stderr, /may have been applied/);
    deepEqual([exitCode, await cents()], [4, before + 1]);
  });

  it("warn after Ctrl-C that a sent command may have been applied", async () => {
    const stopping = new AbortController();
    const args = ["execute", "till", "reset", "--url", await listen(() => stopping.abort())];
    const { printed, ended } = startMain(args, { MOSAIK_HTTP_TOKEN: TOKEN }, stopping.signal);
    await ended;
    match(printed.stderr, /may have been applied/);
  });
});
