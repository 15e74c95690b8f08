// Destinations and variables as environment files and manifests deliver them.
import { deepEqual, equal, match, notEqual, ok } from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, readdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, it, type TestContext } from "node:test";
import { Network } from "../../../src/index.ts";
import { run } from "./series-kit.ts";

const KEY = { MOSAIK_S3_ACCESS_KEY_ID: "made-up", MOSAIK_S3_SECRET_ACCESS_KEY: "made-up" };
const home = mkdtempSync(join(tmpdir(), "mosaik-backup-input-"));
const newFolder = (): string => mkdtempSync(join(home, "f"));
const [dataDir, startFolder] = [newFolder(), process.cwd()];
let network: Network;
before(async () => {
  process.chdir(newFolder());
  network = await Network.create("shop", { dataDir, expect: 1, listen: "127.0.0.1:0", logger: false });
  await network.collections.join("orders").when.online();
});
after(async () => {
  process.chdir(startFolder);
  await network.close();
  rmSync(home, { recursive: true, force: true });
});

const backUp = (args: readonly string[], env = {}, isDone?: (text: string) => boolean) =>
  run(["backup", "--all", ...args, "--data-dir", dataDir], env, isDone);
const firstStart = (source: string, env = {}, volume = newFolder()) =>
  run(["restore", "--all", source, "--if-empty", "--yes", "shop", "--data-dir", volume], {
    MOSAIK_EXPECT: "1",
    ...env,
  });

/** A store that lists these empty objects, and accepts every upload. */
async function startStore(t: TestContext, keys: readonly string[] = [], status = 200) {
  const signers: string[] = [];
  const objects = keys.map(
    (key) => `<Contents><Key>${key}</Key><Size>0</Size><LastModified>2027-01-01T00:00:00Z</LastModified></Contents>`,
  );
  const server = createServer(({ headers }, response) => {
    signers.push(`${/Credential=(\w+)/.exec(`${headers.authorization}`)?.[1]} ${headers["x-amz-security-token"]}`);
    response.writeHead(status, { etag: "1" });
    response.end(`<ListBucketResult><IsTruncated>false</IsTruncated>${objects.join("")}</ListBucketResult>`);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close().closeAllConnections());
  const endpoint = { MOSAIK_S3_ENDPOINT_URL: `http://127.0.0.1:${(server.address() as AddressInfo).port}` };
  return { signers, endpoint, env: { ...KEY, ...endpoint } };
}

it("rejects a mistyped destination with its cause, but lets a service with data restart", async (t) => {
  const { env } = await startStore(t);
  for (const [cause, ...texts] of [
    [/has quotes/, '"s3://b/shop"', "'s3://b/shop'", '"/backups"'],
    [
      /not expanded/,
      "$(BACKUP_URL)",
      `\${BACKUP_URL}`,
      "$BACKUP_URL",
      "%BACKUP_URL%",
      "s3://$(B)/x",
      "s3://b/$(STAGE)",
    ],
    [/white space/, " s3://b/shop", "s3://b/shop ", "s3://b/shop\r", "backups "],
    [/comment/, "s3://b/shop # production"],
  ] as const)
    for (const text of texts) {
      for (const result of [
        await backUp([text], env),
        await backUp([text, "--every=1m"], env),
        await firstStart(text, env),
      ]) {
        match(result.text, cause);
        equal(result.exitCode, 2, text);
      }
      equal((await firstStart(text, env, dataDir)).exitCode, 0);
    }
  deepEqual(readdirSync("."), []);
});

it("only warns of a mistyped destination that has backups, and names it in the log", async (t) => {
  for (const option of ["--keep=2", "--keep-days=1"]) {
    const [folder, mistyped] = [newFolder(), join(newFolder(), "$(BACKUP_URL)")];
    await backUp([folder, option]);
    renameSync(folder, mistyped);
    const { text, exitCode } = await backUp([mistyped, option]);
    match(text, /not expanded.*still used/);
    ok(exitCode === 0 && text.includes(mistyped), text);
    if (option === "--keep-days=1") match((await firstStart(mistyped)).text, /still used.*restores these groups/s);
  }
  const { env } = await startStore(t, ["shop /2027-01-01T14-00-00.000Z-00000000-00000000.json"]);
  match(
    (await backUp(["s3://b/shop "], env)).text,
    /white space.*still used.*stored a full backup.* in s3:\/\/b\/shop /s,
  );
  const failing = await startStore(t, [], 403);
  match((await backUp(["s3://b/shop ", "--every=1m"], failing.env, () => true)).text, /tried again.*403.*white space/);
});

it("takes a destination with only empty placeholders for empty", async (t) => {
  const withFile = (name = ".gitkeep", content = ""): string => {
    const folder = newFolder();
    writeFileSync(join(folder, name), content);
    return folder;
  };
  const series = withFile();
  match((await firstStart(series)).text, /starts empty/);
  match((await firstStart("s3://b/shop", (await startStore(t, ["shop/.bzEmpty"])).env)).text, /starts empty/);
  for (const folder of [withFile("saved.tar", "x"), withFile("manifest.json")])
    equal((await firstStart(folder)).exitCode, 1);
  equal((await backUp([withFile()])).exitCode, 0);
  await backUp([series, "--keep-days=1"]);
  equal((await run(["restore", "--all", series, "--into", withFile()])).exitCode, 0);
});

it("both commands warn of an ignored variable", async (t) => {
  const url = (await startStore(t)).endpoint.MOSAIK_S3_ENDPOINT_URL;
  const env = {
    AWS_ACCESS_KEY_ID: "a",
    AWS_SECRET_ACCESS_KEY: "b",
    AWS_ENDPOINT_URL: url,
    AWS_ENDPOINT_URL_S3: `${url}/x`,
  };
  for (const { text, exitCode } of [await backUp(["s3://b"], env), await firstStart("s3://b", env)])
    ok(exitCode === 0 && text.includes("AWS_ENDPOINT_URL_S3 is ignored"), text);
});

it("signs with a program's credentials, and runs it again if the store rejects them", async (t) => {
  const { endpoint, signers } = await startStore(t, [], 403);
  const script =
    "JSON.stringify({ Version: 1, AccessKeyId: 'id' + process.pid, SecretAccessKey: 'key', SessionToken: 'token' })";
  const env = { ...endpoint, MOSAIK_S3_CREDENTIALS_PROGRAM: JSON.stringify([process.execPath, "-p", script]) };
  await backUp(["s3://b", "--every=1s"], env, () => signers.length >= 2);
  match(signers.join(), /^id\d+ token,id\d+ token$/);
  notEqual(signers[0], signers[1]);
});
