// `mosaik call` and `mosaik status` next to a program that serves services.
import { deepEqual, equal, match } from "node:assert/strict";
import { once } from "node:events";
import { after, describe, it } from "node:test";
import { z } from "zod";
import { defineService, Network, Rejection } from "../../../src/index.ts";
import { endOf } from "../../support/children.ts";
import { mosaik, startMosaik } from "./mosaik.ts";

const secret = "a secret of this test only";
const node = await Network.create("shop", { secret, listen: "127.0.0.1:0", logger: false, nodeName: "ada" });
after(() => node.close());
const env = { MOSAIK_NETWORK: "shop", MOSAIK_BOOTSTRAP: node.status().addresses.join(), MOSAIK_SECRET: secret };

const requests: unknown[] = [];
node.services.serve(defineService<unknown, unknown>("echo"), async (request, { signal }) => {
  requests.push(request);
  if (request === "reject") throw new Rejection("sold-out\u001b", { left: 0n });
  if (request === "hang") await once(signal, "abort");
  return request;
});
node.services.serve(defineService("strict", { request: z.object({ symbol: z.string() }) }), () => {});

describe("mosaik call", () => {
  it("reads one request from standard input, with a byte order mark and type tags", async () => {
    const child = startMosaik(["call", "echo", "-", "--typed", "--json"], { env, stdio: "pipe" });
    child.stdin?.end('\ufeff{\r\n"cents": {"$bigint": "5"}\r\n}\r\n');
    const { exitCode, stdout } = await endOf(child);
    deepEqual([exitCode, JSON.parse(stdout)], [0, { version: 1, reply: { cents: { $bigint: "5" } } }]);
    deepEqual(requests.splice(0), [{ cents: 5n }]);
  });

  it("rejects UTF-16 and Latin-1 instead of changing them", async () => {
    const exitCodes = [Buffer.from('\ufeff"é"', "utf16le"), Buffer.from('"é"', "latin1")].map(async (input) => {
      const child = startMosaik(["call", "echo", "-"], { env, stdio: "pipe" });
      child.stdin?.end(input);
      return (await endOf(child)).exitCode;
    });
    deepEqual([await Promise.all(exitCodes), requests.splice(0)], [[2, 2], []]);
  });

  it("calls with no request, and prints nothing for no reply", async () => {
    const { exitCode, stdout, stderr } = await mosaik(["call", "echo"], env);
    deepEqual([exitCode, stdout, stderr, requests.splice(0)], [0, "", "", [undefined]]);
  });

  it("exits with 1 for a rejection, with its reason and data", async () => {
    const { exitCode, stdout } = await mosaik(["call", "echo", '"reject"', "--json"], env);
    const { code, reason, data } = JSON.parse(stdout).error;
    deepEqual([exitCode, code, reason, data], [1, "call-rejected", "sold-out\u001b", { left: "0" }]);
  });

  it("exits with 2 for a request that the server's schema rejects, and names the field", async () => {
    const { exitCode, stderr } = await mosaik(["call", "strict", '{"symbol": 1}'], env);
    equal(exitCode, 2);
    match(stderr, /schema of `strict`: request\.symbol: /);
  });

  it("exits with 3 and the reason if no server takes the call, and with 4 if the reply is late", async () => {
    const Full = defineService<void, unknown>("full");
    await using _full = node.services.serve(Full, (_, { signal }) => once(signal, "abort"), { concurrency: 1 });
    await using _private = node.services.serve(defineService("private"), () => {}, { require: { tags: "staff" } });
    await using occupant = node.services.connect(Full, { timeoutMs: Number.POSITIVE_INFINITY });
    await occupant.when.online();
    void occupant.call();
    const [busy, denied, unserved, late] = await Promise.all([
      mosaik(["call", "full", "--timeout", "2s"], env),
      mosaik(["call", "private", "--timeout", "2s"], env),
      mosaik(["call", "ecko", "--timeout", "2s"], env),
      mosaik(["call", "echo", '"hang"', "--timeout", "2s", "--json"], env),
    ]);
    deepEqual([busy.exitCode, denied.exitCode, unserved.exitCode], [3, 3, 3]);
    match(busy.stderr, /^mosaik: all servers of `full` are busy/);
    match(denied.stderr, /^mosaik: the servers of `private` do not allow this caller/);
    match(unserved.stderr, /^mosaik: no reachable node serves `ecko`/);
    const { code, outcome } = JSON.parse(late.stdout).error;
    deepEqual([late.exitCode, code, outcome], [4, "no-reply", "unknown"]);
  });
});

it("mosaik status lists the services", async () => {
  node.services.connect(defineService("missing\n\u001b[2J"));
  const { stdout } = await mosaik(["status"], env);
  match(stdout, /^SERVICE +SERVERS +CALLS +FAILED +UNANSWERED +IN FLIGHT +QUEUED\necho +ada +\d+ +\d+ +0 +0 +0$/m);
  match(stdout, /^missing\\n\\u001b\[2J +none +0 +0 +0 +0 +0$/m);
});
