// Clients of any version and language rely on these requests and replies. A line of `exchanges.txt` may gain fields, but must not otherwise change.
import { deepEqual, equal, ok } from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { callHashOf, jobIdOf, sessionOf, workerIdOf } from "../../../src/collections/remote/ids.ts";
import { decodeJobLease, encodeJobLease } from "../../../src/collections/remote/job-leases.ts";
import { captureState, OPERATION_TYPES } from "../../../src/collections/state/index.ts";
import { restoreState } from "../../../src/collections/state/snapshot.ts";
import { writeCodec } from "../../../src/collections/state/write-codec.ts";
import { ByteReader, ByteWriter } from "../../../src/wire/index.ts";
import { Replicas } from "../../features/collections/replicas.ts";
import { SESSION, type Served } from "../../features/gateway/kit.ts";
import { fromHex, hex } from "../../released/recordings.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { CALLS, COLLECTIONS, JOB_LEASE, serveSamples, WATCHES } from "./samples.ts";

const PATH = join(import.meta.dirname, "exchanges.txt");
/** These depend on the run or are meant for people, so only their types are pinned. */
const VARYING = /^(history|position|token|idempotencyKey|message)$|Ms$/;
const RETURNS_POSITION = ["acquire", "renew", "changedAt"];

function masked(json: string, method?: unknown): string {
  return JSON.stringify(JSON.parse(json), (key, value) => {
    if (key === "idempotencyKeys") return value.map((one: unknown) => `<${typeof one}>`);
    const isPosition = key === "result" && value > 0 && RETURNS_POSITION.includes(method as string);
    // Peer ids, job leases and sentences.
    const isLongText = typeof value === "string" && value.length > 32;
    return isPosition || isLongText || (VARYING.test(key) && typeof value !== "object") ? `<${typeof value}>` : value;
  });
}

async function* exchanges({ send }: Served): AsyncGenerator<string> {
  let lease = "";
  for (const [at, call] of CALLS.entries()) {
    const head = call[0] === "counter" ? {} : { session: SESSION, seq: at + 1 };
    const reply = await (await send(JSON.stringify({ ...head, calls: [call] }).replace(JOB_LEASE, lease))).text();
    lease = JSON.parse(reply).answers[0].result?.jobs?.[0]?.lease ?? lease;
    yield `${JSON.stringify(call)} ${masked(reply, call[1])}`;
  }
  for (const watch of WATCHES) {
    const { headers, body } = await send({ watch });
    let text = "";
    for await (const chunk of body ?? []) {
      text += Buffer.from(chunk);
      if (text.endsWith("\n\n")) break;
    }
    ok(headers.has("mosaik-history") && headers.has("mosaik-position"));
    yield `${JSON.stringify({ watch })} ${headers.get("mosaik-watch")} ${masked(`[${text.trim().split("\n")}]`)}`;
  }
  const calls = [["cell", "get"]];
  for (const request of [
    { consistency: "weak", atLeast: 1, timeoutMs: 1_000, calls },
    { session: SESSION, seq: 1, sentAt: 0, calls },
    { history: "other", calls },
    { history: "other", watch: ["cell"] },
    { watch: ["hidden"] },
    { unknown: 1, calls },
  ]) {
    const response = await send(request);
    yield `${JSON.stringify(request)} ${response.status} ${masked(await response.text())}`;
  }
}

scenario("every remote method has its pinned request and reply", async (nodes) => {
  const served = await serveSamples(nodes);
  const lines = [];
  for await (const line of exchanges(served)) lines.push(line);
  if (process.env["MOSAIK_UPDATE_SNAPSHOTS"] === "1") writeFileSync(PATH, `${lines.join("\n")}\n`);
  deepEqual(lines, readFileSync(PATH, "utf8").trimEnd().split("\n"));

  for (const { name } of [...COLLECTIONS, { name: "counter" }]) {
    const [{ error }] = await served.post({ calls: [[name, "unknown"]] });
    const offered = /use (.*) \(/.exec(error.message)?.[1]?.split(", ");
    deepEqual(new Set(offered), new Set(CALLS.filter((call) => call[0] === name).map((call) => call[1])));
  }
});

test("gateways of all versions derive the same ids", () => {
  const session = sessionOf("shop", SESSION);
  deepEqual(
    [hex(Buffer.from(session.hash, "latin1")), session.client],
    ["d2084f68455ea804b46b5f6372a29643", 8_198_529_768_248_810],
  );
  equal(workerIdOf("shop", "w"), 4_543_289_500_661_789);
  equal(jobIdOf(session, 2_049, 37), "a804b46b5f6372a29643-1kx-11");
  const lease = { history: "9d41c2", worker: "w", token: 812, index: 1, id: "job" };
  const text = "WyI5ZDQxYzIiLCJ3Iiw4MTIsMSwiam9iIl0";
  deepEqual([encodeJobLease(lease), decodeJobLease(text)], [text, lease]);
});

test("a session's command and its parts of a snapshot keep their bytes", () => {
  const command = "8580808080808008810800000c071030313233343536373839616263646566f0ee3e0000010a05046c697374000101";
  const parts = [
    "0002c0843d990500",
    "0503",
    "068580808080808008103031323334353637383961626364656601c001",
    "028580808080808008c0843d001792cd040182a8706f736974696f6e01a6616e73776572012592cd040283a8706f736974696f6e02a6726561736f6ea8636f6e666c696374a46461746100",
    "0401",
    "0105046c697374010000010101",
  ];
  const replicas = Object.assign(new Replicas(), { version: 3 });
  const write = {
    ...{ client: 2 ** 52 + 5, call: 1_025, settled: 1_025, first: 1_025, doubtful: [], isRepeated: false },
    ...{ waitMs: undefined, wallMs: 7, session: { hash: "0123456789abcdef", notAfterMs: 1_030_000 } },
    ...{ preconditions: [], operations: [replicas.push("list", 1)] },
  };
  const [codec, writer] = [writeCodec(OPERATION_TYPES), new ByteWriter()];
  codec.write(writer, write);
  replicas.write(write.operations, write);
  replicas.write([], { ...write, call: 1_026, preconditions: [replicas.precondition("map", "a", 9)] });
  deepEqual([hex(writer.finish()), Array.from(captureState(replicas.state), hex)], [command, parts]);

  deepEqual(codec.read(new ByteReader(fromHex(command)), command.length / 2), write);
  const { clients } = restoreState(parts.map(fromHex), OPERATION_TYPES);
  deepEqual(clients.sessions.get(write.client), { hash: write.session.hash, seq: 1, answerBytes: 192 });
  deepEqual(clients.get(write.client)?.answers.get(1_026), { position: 2, reason: "conflict", data: 0 });
});

test("version 4 keeps a call's hash in these bytes, and gateways of all versions derive the same one", () => {
  const callHash = callHashOf(["list", "push", { é: 1 }]);
  const replicas = Object.assign(new Replicas(), { version: 4 });
  const write = {
    ...{ client: 2 ** 52 + 5, call: 1_025, settled: 1_025, first: 1_025, doubtful: [], isRepeated: false },
    ...{ waitMs: undefined, wallMs: 7, session: { hash: "0123456789abcdef", notAfterMs: 1_030_000, callHash } },
    ...{ preconditions: [], operations: [] },
  };
  const [codec, writer] = [writeCodec(OPERATION_TYPES), new ByteWriter()];
  codec.write(writer, write);
  replicas.write([], write);
  replicas.write([], { ...write, call: 1_026, session: { ...write.session, callHash: 2 ** 48 - 1 } });
  const [command, parts] = [hex(writer.finish()), Array.from(captureState(replicas.state), hex)];
  deepEqual(
    [command, ...parts],
    [
      "8580808080808008810800001c071030313233343536373839616263646566f0ee3effe9808706000000",
      "0002c0843d0000",
      "0504",
      "068580808080808008103031323334353637383961626364656601c001",
      "028580808080808008c0843d002592cd040183a8706f736974696f6e01a6616e73776572c3a863616c6c48617368ce60e034ff2992cd040283a8706f736974696f6e02a6616e73776572c3a863616c6c48617368cb42efffffffffffe0",
      "0401",
    ],
  );

  deepEqual(codec.read(new ByteReader(fromHex(command)), command.length / 2), write);
  const answers = restoreState(parts.map(fromHex), OPERATION_TYPES).clients.get(write.client)?.answers;
  deepEqual([answers?.get(1_025)?.callHash, answers?.get(1_026)?.callHash], [callHash, 2 ** 48 - 1]);
});
