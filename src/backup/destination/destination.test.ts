// Folders, and a store that misbehaves. test/system/tools/backup-bucket.tools.ts uses a real one.
import { deepEqual, equal, match, ok, rejects, throws } from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, readdirSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { type TestContext, test } from "node:test";
import fc from "../../../test/support/property.ts";
import { BucketDestination } from "./bucket-destination.ts";
import { BUCKET_LIMITS, type BucketLimits } from "./bucket-request.ts";
import { readBucketSettings } from "./bucket-settings.ts";
import { parseListing } from "./bucket-xml.ts";
import { openDestination } from "./open-destination.ts";

const KEYS = { AWS_ACCESS_KEY_ID: "id", AWS_SECRET_ACCESS_KEY: "hidden-key", AWS_SESSION_TOKEN: "hidden-token\n" };
const NEVER = new AbortController().signal;

const reply =
  (status: number, body = "", headers: Record<string, string> = {}): RequestListener =>
  (_, response) =>
    response.writeHead(status, headers).end(body);
const s3Error = (status: number, code: string): RequestListener => reply(status, `<Error><Code>${code}</Code></Error>`);
const range = (bytes: string, body: string, etag = "1"): RequestListener =>
  reply(206, body, { etag, "content-range": `bytes ${bytes}` });
const STARTED = reply(200, "<UploadId>u</UploadId>");
const STORED = reply(200, "", { etag: '"e"' });

function listing(keys: readonly string[], token?: string): string {
  const objects = keys.map(
    (key) => `<Contents><Key>${key}</Key><Size>3</Size><LastModified>1970-01-01T00:00:01Z</LastModified></Contents>`,
  );
  const next = token === undefined ? "" : `<NextContinuationToken>${token}</NextContinuationToken>`;
  return `<ListBucketResult xmlns="x"><IsTruncated>${token !== undefined}</IsTruncated>${next}${objects.join("")}</ListBucketResult>`;
}

/** The store sends these replies in order, and then repeats the last one. */
async function scripted(
  t: TestContext,
  replies: readonly RequestListener[],
  limits: Partial<BucketLimits> = {},
  signal = NEVER,
) {
  const requests: string[] = [];
  const server = createServer(async (request, response) => {
    const count = requests.push(
      `${request.method} ${request.url} ${request.headers.range ?? (await buffer(request).catch(() => ""))}`.trim(),
    );
    (replies[count - 1] ?? replies.at(-1))?.(request, response);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close().closeAllConnections());
  const env = { ...KEYS, AWS_ENDPOINT_URL: `http://127.0.0.1:${(server.address() as AddressInfo).port}/` };
  const small = { ...BUCKET_LIMITS, retryDelayMs: 1, partBytes: 4, ...limits };
  return { requests, bucket: new BucketDestination(readBucketSettings("s3://b/p", env), signal, small) };
}

test("a folder stores whole files, and removes only abandoned unfinished ones", async (t) => {
  const root = mkdtempSync(join(tmpdir(), "mosaik-destination-"));
  t.after(() => rmSync(root, { recursive: true }));
  const path = join(root, "new", "shop");
  const folder = openDestination(path, {}, NEVER);
  await rejects(folder.list(), { code: "no-destination" });
  await folder.put("b", Buffer.from("one"));
  const [old, recent] = [`.mosaik-${randomUUID()}.part`, `.mosaik-${randomUUID()}.part`];
  for (const name of [old, recent]) writeFileSync(join(path, name), "");
  for (const name of [old, "b"]) utimesSync(join(path, name), 1, 1);
  await folder.put("a", { file: join(path, "b") });
  await rejects(folder.put("a", { file: join(root, "missing") }), { code: "destination-failed" });
  equal(String(await buffer(folder.get("a"))), "one");
  deepEqual(readdirSync(path).sort(), [recent, "a", "b"]);
  await folder.delete("a");
  await folder.delete("a");
  deepEqual(await folder.list(), [{ name: "b", bytes: 3, modifiedMs: 1_000 }]);
  await rejects(buffer(folder.get("a")), { code: "not-stored" });

  for (const destination of [folder, (await scripted(t, [STORED])).bucket])
    for (const name of ["", "..", "../a", "a\\b", "a\n"]) {
      await rejects(destination.put(name, Buffer.alloc(1)), { code: "bad-name" });
      await rejects(buffer(destination.get(name)), { code: "bad-name" });
      await rejects(destination.delete(name), { code: "bad-name" });
    }
});

test("the default endpoint depends only on the bucket and AWS_REGION", () => {
  const urlOf = (text: string, env: object): string => readBucketSettings(text, { ...KEYS, ...env }).url;
  equal(urlOf("s3://b/p", { AWS_DEFAULT_REGION: "x", AWS_ENDPOINT_URL: "" }), "https://b.s3.us-east-1.amazonaws.com");
  equal(urlOf("s3://a.b", { AWS_REGION: "eu-west-1" }), "https://s3.eu-west-1.amazonaws.com/a.b");
});

test("invalid settings are rejected without being quoted", () => {
  const env = { ...KEYS, AWS_ENDPOINT_URL: "http://127.0.0.1" };
  const usage = { code: "usage", message: /^(?!.*hidden)/s };
  for (const text of ["", "s3://", "s3:/b", "gs://b", "s3://id:hidden@b", "s3://b/../c", "s3://b/p?key=hidden"])
    throws(() => openDestination(text, env, NEVER), usage, text);
  for (const wrong of [
    { AWS_SECRET_ACCESS_KEY: "" },
    { AWS_SESSION_TOKEN: "hidden\nx" },
    { AWS_REGION: "hidden/" },
    { AWS_ENDPOINT_URL: "localhost:9000" },
    { AWS_ENDPOINT_URL: "http://id:hidden@127.0.0.1" },
  ])
    throws(() => openDestination("s3://b", { ...env, ...wrong }, NEVER), usage);
});

test("a listing continues after an empty page, and skips unsafe names", async (t) => {
  const pages = [
    listing([], "a+b"),
    listing(["p/z", "p/", "p/..", "p/../x", "p/&#x1b;"], "c"),
    listing(["p/a&amp;&#98;"]),
  ];
  const { bucket, requests } = await scripted(
    t,
    pages.map((page) => reply(200, page)),
  );
  deepEqual(
    (await bucket.list()).map(({ name }) => name),
    ["a&b", "z"],
  );
  match(requests[1] ?? "", /continuation-token=a%2Bb/);
});

test("only a real listing counts as one", async (t) => {
  for (const body of ["", "<html></html>", listing([], ""), listing([], "endless"), listing(["other/a"])])
    await rejects((await scripted(t, [reply(200, body)])).bucket.list(), /invalid S3 reply/);
});

test("a listing with one damaged character or a missing end never looks empty", () => {
  const xml = listing(["p/name"]);
  fc.assert(
    fc.property(fc.nat(xml.length - 1), fc.stringMatching(/^[<>&#;a-z\d ]{0,4}$/), (at, text) => {
      equal(parseListing(xml.slice(0, at), "p/"), undefined);
      ok(parseListing(xml.slice(0, at) + text + xml.slice(at + 1), "p/")?.entries.length !== 0);
    }),
    { numRuns: 1_000 },
  );
});

test("only transient failures are retried, and no redirect is followed", async (t) => {
  const reset: RequestListener = ({ socket }) => socket.destroy();
  const { bucket } = await scripted(t, [reset, reply(503), reply(429), s3Error(400, "RequestTimeout"), STORED]);
  await bucket.put("a", Buffer.from("x"));
  for (const [status, attempts] of [
    [500, 5],
    [403, 1],
    [307, 1],
    [200, 1],
  ] as const) {
    const { bucket, requests } = await scripted(t, [reply(status, "", { location: "/elsewhere" })]);
    await rejects(bucket.put("a", Buffer.from("x")), { code: "destination-failed" });
    equal(requests.length, attempts);
  }
});

test("a store that stops responding hits a deadline", async (t) => {
  const stalls: RequestListener[] = [() => {}, (_, response) => response.write("<")];
  for (const stall of stalls) {
    await rejects((await scripted(t, [stall], { idleMs: 20, attempts: 1 })).bucket.list(), /unresponsive/);
    await rejects((await scripted(t, [stall], { deadlineMs: 20, attempts: 1 })).bucket.list(), /took more than/);
  }
});

test("an error that quotes the request reveals no secret", async (t) => {
  const echo: RequestListener = ({ headers }, response) =>
    response
      .writeHead(400)
      .end(`<Code>Odd</Code><Message>${headers["x-amz-security-token"]}\n${headers.authorization}</Message>`);
  await rejects(
    (await scripted(t, [echo])).bucket.list(),
    /400\): \*\*\*\?AWS4\S+ Credential=\*\*\*,.* Signature=\*\*\*$/,
  );
});

test("a download repeats only the broken part, and never mixes two versions", async (t) => {
  const broken: RequestListener = ({ socket }, response) =>
    response.writeHead(206, { "content-length": 2 }).write("e", () => socket.destroy());
  const first = range("0-3/6", "abcd");
  const { bucket, requests } = await scripted(t, [
    first,
    broken,
    range("4-5/6", "ef"),
    first,
    range("4-5/6", "EF", "2"),
    reply(404),
  ]);
  equal(String(await buffer(bucket.get("a"))), "abcdef");
  deepEqual(requests, ["GET /b/p/a bytes=0-3", "GET /b/p/a bytes=4-7", "GET /b/p/a bytes=4-7"]);
  await rejects(buffer(bucket.get("a")), /replaced during the download/);
  await rejects(buffer(bucket.get("a")), { code: "destination-failed" }, "a proxy's 404 does not mean a missing file");
});

test("an upload in parts is aborted if it fails with the status 200", async (t) => {
  for (const last of [s3Error(200, "InternalError"), reply(200, " ")]) {
    const { bucket, requests } = await scripted(t, [STARTED, STORED, STORED, last]);
    await rejects(bucket.put("a", Buffer.from("abcdef")), { code: "destination-failed" });
    equal(requests[2], "PUT /b/p/a?partNumber=2&uploadId=u ef");
    equal(requests.at(-1), "DELETE /b/p/a?uploadId=u");
  }
});

test("a signal stops an upload, and its parts are removed", async (t) => {
  const stop = new AbortController();
  const { bucket, requests } = await scripted(
    t,
    [STARTED, () => stop.abort(new Error("stopped")), reply(204)],
    {},
    stop.signal,
  );
  await rejects(bucket.put("a", Buffer.from("abcdef")), { message: "stopped" });
  equal(requests.at(-1), "DELETE /b/p/a?uploadId=u");
});
