// These tests send no request.
import { deepEqual, doesNotMatch, equal, match, rejects, throws } from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import fc from "../../../test/support/property.ts";
import { ProgramCredentials, parseCredentials } from "./bucket-credentials.ts";
import { readBucketSettings } from "./bucket-settings.ts";

const NEVER = new AbortController().signal;
const OWN = { MOSAIK_S3_ACCESS_KEY_ID: "own", MOSAIK_S3_SECRET_ACCESS_KEY: "own-key" };
const AWS = {
  AWS_ACCESS_KEY_ID: "app",
  AWS_SECRET_ACCESS_KEY: "app-key",
  AWS_SESSION_TOKEN: "app-token",
  AWS_REGION: "eu-west-1",
  AWS_ENDPOINT_URL: "https://app.example",
};
const IGNORED = { AWS_ENDPOINT_URL_S3: "https://other.example", AWS_DEFAULT_REGION: "other" };
const PRINTED = { Version: 1, AccessKeyId: "id", SecretAccessKey: "hidden" };
const read = (...parts: readonly object[]) => readBucketSettings("s3://b/p", Object.assign({}, ...parts));

test("with mosaik's own credentials, no AWS variable counts", async () => {
  for (const own of [OWN, { MOSAIK_S3_CREDENTIALS_PROGRAM: "role" }]) {
    const { url, warnings } = read(AWS, IGNORED, own);
    deepEqual([url, warnings], [read(OWN).url, []]);
  }
  deepEqual(await read(AWS, OWN).credentials.get(NEVER), { accessKeyId: "own", secretAccessKey: "own-key" });
  throws(() => read(AWS, { MOSAIK_S3_ACCESS_KEY_ID: "own" }), /needs .* MOSAIK_S3_SECRET_ACCESS_KEY/);
  throws(() => read(OWN, { MOSAIK_S3_CREDENTIALS_PROGRAM: "role" }), /only one/);
});

test("an ignored variable causes a warning, and moves no backup", () => {
  const { url, region, warnings } = read(AWS, IGNORED);
  deepEqual([url, region], ["https://app.example/b", "eu-west-1"]);
  match(warnings.join(), /AWS_ENDPOINT_URL_S3 is ignored.*AWS_DEFAULT_REGION is ignored/);
  match(read(AWS, IGNORED, { AWS_ENDPOINT_URL: "" }).warnings.join(), /_S3 is ignored.*Amazon's default/);
  deepEqual(read(AWS, { AWS_ENDPOINT_URL_S3: "https://app.example/", AWS_DEFAULT_REGION: "eu-west-1" }).warnings, []);
  const chosen = read(AWS, IGNORED, { MOSAIK_S3_ENDPOINT_URL: "https://own.example", MOSAIK_S3_REGION: "auto" });
  deepEqual([chosen.url, chosen.region, chosen.warnings], ["https://own.example/b", "auto", []]);
  match(read(OWN, { MOSAIK_S3_ENDPOINT: "x" }).warnings.join(), /^MOSAIK_S3_ENDPOINT is ignored/);
  match(read(OWN, { MOSAIK_S3_ACCESS_KEY_ID: '"own"' }).warnings.join(), /_ID has quotes/);
});

test("a virtual-host URL has the bucket in its host name", () => {
  const urlOf = (endpoint: string) => read(OWN, { MOSAIK_S3_VIRTUAL_HOST: "1", MOSAIK_S3_ENDPOINT_URL: endpoint }).url;
  equal(urlOf("https://store.example:9000/"), "https://b.store.example:9000");
  for (const endpoint of ["http://127.0.0.1", "http://[::1]"]) throws(() => urlOf(endpoint), /not an IP address/);
});

test("a program runs again before its credentials expire, and its failure counts only once they have", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "mosaik-credentials-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const script = join(folder, "role.cjs");
  const issue = (AccessKeyId: string, minute: number): void => {
    const text = JSON.stringify({ ...PRINTED, AccessKeyId, Expiration: new Date(minute * 60_000) });
    writeFileSync(script, `console.log('${text}')`);
  };
  let nowMs = 0;
  const source = new ProgramCredentials([process.execPath, script], () => nowMs);
  const idAt = async (minute: number): Promise<string> => {
    nowMs = minute * 60_000;
    return (await source.get(NEVER)).accessKeyId;
  };
  issue("first", 60);
  equal(...(await Promise.all([source.get(NEVER), source.get(NEVER)])));
  issue("second", 120);
  deepEqual([await idAt(54), await idAt(56)], ["first", "second"]);
  writeFileSync(script, "console.log('hidden'); process.exitCode = 7");
  equal(await idAt(116), "second");
  await rejects(idAt(120), { code: "destination-failed", message: /^(?!.*hidden).*exited with code 7/s });
});

test("a program's invalid output is rejected without being quoted", () => {
  for (const wrong of [
    { Version: 2 },
    { AccessKeyId: 1 },
    { SessionToken: "a\nb" },
    { Expiration: "soon" },
    { Expiration: new Date(0) },
  ])
    throws(() => parseCredentials(JSON.stringify({ ...PRINTED, ...wrong }), 1), new RegExp(`${Object.keys(wrong)}`));
  const text = JSON.stringify(PRINTED);
  fc.assert(
    fc.property(fc.nat(text.length), fc.string(), (at, noise) => {
      try {
        parseCredentials(text.slice(0, at) + noise + text.slice(at + 1), 0);
      } catch (error) {
        match(String(error), /^Error: its /);
        doesNotMatch(String(error), /hidden/);
      }
    }),
  );
});
