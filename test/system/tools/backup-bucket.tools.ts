// The S3 client against a real server.
import { deepEqual, ok, rejects } from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { after, before, describe, it } from "node:test";
import type { Destination } from "../../../src/backup/destination/destination.ts";
import { openDestination } from "../../../src/backup/destination/open-destination.ts";
import { S3Server } from "./s3-server.ts";

describe("a bucket of rclone", () => {
  const root = mkdtempSync(join(tmpdir(), "mosaik-bucket-"));
  const server = new S3Server(root);
  const manyNames = Array.from({ length: 1_100 }, (_, at) => String(10_000 + at));
  const open = (url: string, env: NodeJS.ProcessEnv = {}): Destination =>
    openDestination(url, { ...server.env, ...env }, new AbortController().signal);
  const namesIn = async (url: string): Promise<string[]> => (await open(url).list()).map(({ name }) => name);

  before(async () => {
    mkdirSync(join(server.bucketFolder, "many"));
    for (const name of manyNames) writeFileSync(join(server.bucketFolder, "many", name), "");
    mkdirSync(join(server.bucketFolder, "..", "other"));
    await server.start();
  });
  after(async () => {
    await server.kill();
    rmSync(root, { recursive: true, force: true });
  });

  for (const url of ["s3://other", "s3://bucket/shop/", "s3://bucket/my shop/ü+(1)"])
    it(`stores, lists and deletes in ${url}`, async () => {
      const bucket = open(url);
      deepEqual(await bucket.list(), []);
      for (const [name, text] of Object.entries({ "a b&c+d%41:é": "content", empty: "" })) {
        await bucket.put(name, Buffer.from(text));
        deepEqual(await namesIn(url), [name]);
        deepEqual(await buffer(bucket.get(name)), Buffer.from(text));
        await bucket.delete(name);
        await bucket.delete(name);
        await rejects(buffer(bucket.get(name)), { code: "not-stored" });
      }
    });

  it("transfers a large file in parts", async () => {
    const [file, bytes] = [join(root, "large"), randomBytes(17_000_000)];
    writeFileSync(file, bytes);
    const bucket = open("s3://bucket/large");
    await bucket.put("file", { file });
    ok(bytes.equals(await buffer(bucket.get("file"))));
  });

  it("lists more than one page, and only its own prefix", async () => {
    deepEqual(await namesIn("s3://bucket/many"), manyNames);
    deepEqual(await namesIn("s3://bucket/man"), []);
  });

  it("does not look empty if the prefix was left out", async () => {
    ok((await namesIn("s3://bucket")).includes("many/"));
  });

  it("does not mistake a missing bucket or a wrong key for an empty bucket", async () => {
    await rejects(open("s3://missing/shop").list(), { code: "no-destination" });
    await rejects(
      open("s3://bucket/shop", { MOSAIK_S3_SECRET_ACCESS_KEY: "wrong" }).list(),
      /check MOSAIK_S3_SECRET_ACCESS_KEY/,
    );
  });
});
