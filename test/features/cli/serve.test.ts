import { deepEqual, equal, match, ok, rejects } from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { get } from "node:https";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe, it } from "node:test";
import { setImmediate } from "node:timers/promises";
import { Certificate } from "../../support/access/authority.ts";
import { runMain, startMain } from "./in-process.ts";
import { METRICS_TOKEN, post, SECRET, serveHere, TOKEN, untilReady } from "./serve-kit.ts";

const CREDENTIALS = { MOSAIK_SECRET: SECRET, MOSAIK_HTTP_TOKEN: TOKEN };

describe("mosaik serve", () => {
  const folder = mkdtempSync(join(tmpdir(), "mosaik-serve-"));
  after(() => rmSync(folder, { recursive: true }));
  const saved = (name: string, text: string, encoding: BufferEncoding = "utf8"): string => {
    writeFileSync(join(folder, name), text, encoding);
    return join(folder, name);
  };
  const metrics = (url: string, token: string) =>
    fetch(`${url}metrics?a`, { headers: { authorization: `Bearer ${token}` } });

  async function isRejected(args: readonly string[], message: RegExp, variables = {}): Promise<void> {
    const all = ["serve", "--http", "127.0.0.1:0", "--expect", "1", ...args];
    // If it starts by mistake, it stops immediately.
    const { ended, printed } = startMain(all, { ...CREDENTIALS, ...variables }, AbortSignal.abort());
    equal(await ended, 2, String(message));
    match(printed.stderr, message);
    ok(!printed.stderr.includes(TOKEN));
  }

  it("serves every kind, ends its watches when it stops, and keeps its data", async () => {
    const writes = {
      ...{ map: ["set", "k", 1], set: ["add", "k"], list: ["push", 1], cell: ["set", 1], once: ["set", 1] },
      ...{
        "priority-queue": ["set", { key: "k", priority: 1, value: 1 }],
        locks: ["acquire", "k", { claim: 1 }],
        queue: ["add", 1],
      },
    };
    const kinds = Object.keys(writes);
    const args = [...kinds.map((kind) => `${kind}:my:${kind}`), "--data-dir", join(folder, "data")];
    await using first = await serveHere(args);
    await untilReady(first.url);
    const calls = Object.entries(writes).map(([kind, call]) => [`my:${kind}`, ...call]);
    const reply = await (await post(first.url, { session: TOKEN, seq: 1, calls })).text();
    equal(reply.match(/"result"/g)?.length, kinds.length, reply);
    const watch = await post(first.url, { watch: ["my:map", {}] });
    equal(await first.stop(), 0);
    equal((await watch.text()).trim(), "");
    await rejects(fetch(`${first.url}livez`));

    await using second = await serveHere([...args, "--max-bytes", "1.5MiB"]);
    await untilReady(second.url);
    match(await (await post(second.url, { calls: [["my:map", "get", "k"]] })).text(), /"result":1\b/);
    const { stdout } = await runMain(
      ["get", "shop", "--network", "shop", "--at", second.addresses.join()],
      CREDENTIALS,
    );
    for (const kind of kinds) match(stdout, new RegExp(`my:${kind}\\s+${kind}\\s`));
    match(await (await metrics(second.url, METRICS_TOKEN)).text(), /^mosaik_group_collections_\w+\{.*\} 1572864$/m);
  });

  it("answers probes without a token while it waits for the others, and protects /metrics", async () => {
    await using server = await serveHere([
      "map:stock",
      "--expect",
      "3",
      "--listen",
      "127.0.0.1:0",
      "--network",
      "mall",
    ]);
    const replies = await Promise.all(["livez", "readyz", "metrics", ""].map((path) => fetch(server.url + path)));
    deepEqual(
      replies.map(({ status }) => status),
      [200, 503, 401, 401],
    );
    equal(replies[0]?.headers.get("keep-alive"), "timeout=620");
    match(await (await metrics(server.url, METRICS_TOKEN)).text(), /network="mall"/);
    await isRejected(["shop", "map:a", "--http", new URL(server.url).host], /EADDRINUSE.*different `--http`/);
  });

  it("keeps the token for metrics apart from those for data", async () => {
    const [sql, read] = [`${TOKEN}-sql`, `${TOKEN}-read`];
    const tokens = { MOSAIK_HTTP_TOKEN: TOKEN, MOSAIK_SQL_TOKEN: sql, MOSAIK_SQL_READ_TOKEN: read };
    const served = ["map:stock", "database:orders"];
    await using server = await serveHere(served, tokens);
    await untilReady(server.url);
    equal((await metrics(server.url, METRICS_TOKEN)).status, 200);
    equal((await post(server.url, { calls: [["stock", "clear"]] }, METRICS_TOKEN)).status, 401);
    equal((await post(`${server.url}orders/v2/pipeline`, { requests: [] }, METRICS_TOKEN)).status, 401);
    for (const token of [TOKEN, sql, read]) {
      equal((await metrics(server.url, token)).status, 401);
      await isRejected(["shop", ...served], /also a client's token/, { ...tokens, MOSAIK_METRICS_TOKEN: token });
    }
    await using unmonitored = await serveHere(["map:stock"], { ...CREDENTIALS, MOSAIK_METRICS_TOKEN: undefined });
    for (const token of [TOKEN, ""])
      match(await (await metrics(unmonitored.url, token)).text(), /wrong token.*MOSAIK_METRICS_TOKEN/);
  });

  it("rejects a token file in UTF-16, with or without a BOM", async () => {
    for (const text of [`\ufeff${TOKEN}\r\n`, TOKEN]) {
      const variables = { MOSAIK_HTTP_TOKEN_FILE: saved("wide", text, "utf16le") };
      await isRejected(
        ["shop", "map:a"],
        /MOSAIK_HTTP_TOKEN_FILE is not valid UTF-8 text, and may be UTF-16/,
        variables,
      );
    }
  });

  it("reads several tokens from a file with a BOM, CRLF, quotes and a comment", async () => {
    const file = saved("tokens", `\ufeff"${TOKEN}-1"\r\n#${TOKEN}-3,${TOKEN}-4\r\n\r\n "${TOKEN}-2" \r\n`);
    await using server = await serveHere(["map:stock"], { MOSAIK_HTTP_TOKEN_FILE: file, MOSAIK_HTTP_TOKEN: TOKEN });
    await untilReady(server.url);
    for (const token of [`${TOKEN}-1`, `${TOKEN}-2`, `#${TOKEN}-3`, `${TOKEN}-4`, TOKEN]) {
      const status = /[12]$/.test(token) ? 200 : 401;
      equal((await post(server.url, { calls: [["stock", "size"]] }, token)).status, status);
    }
    match(server.printed.stderr, /MOSAIK_HTTP_TOKEN is ignored/);
  });

  it("reads lists of collections as people write them, and warns of names that look like lists", async () => {
    const lists = ["map:a,set:b", "map:c,", "map:d map:e\r\nmap:f\r", '"map:g", "map:h"', "map:i,j", "--expect", "1\r"];
    await using server = await serveHere(lists);
    await untilReady(server.url);
    const calls = [..."abcdefgh", "i,j"].map((name) => [name, "size"]);
    const reply = await (await post(server.url, { calls }, `"${TOKEN}"`)).text();
    equal(reply.match(/"result":0/g)?.length, calls.length, reply);
    deepEqual(server.printed.stderr.match(/collection \d+ has a comma/g), ["collection 9 has a comma"]);
    await isRejected(["shop", "map:a", "\r"], /argument 2 after GROUP is blank.*CRLF/);
    await isRejected(["shop", "map:a", "--insecure\r"], /carriage return/);
    await isRejected(["shop", ","], /KIND:NAME is missing/);
  });

  it("takes `--expect` from MOSAIK_EXPECT, and does not open its member port without a secret", async () => {
    const run = async (variables: object, ...args: string[]) => {
      const all = ["serve", "shop", "map:a", "--http", "127.0.0.1:0", ...args];
      const { ended, printed } = startMain(all, { ...CREDENTIALS, ...variables }, AbortSignal.abort());
      return `${await ended} ${printed.stderr}`;
    };
    match(await run({ MOSAIK_EXPECT: '"1"\r' }), /^0 /);
    for (const args of [[], ["--insecure"]])
      match(
        await run({ MOSAIK_EXPECT: "1", MOSAIK_SECRET: "" }, ...args),
        /^2 .*members need a secret.*MOSAIK_SECRET/s,
      );
    match(await run({ MOSAIK_EXPECT: "1" }, "--expect", "3"), /^2 .*could never find the others/);
    match(await run({ MOSAIK_EXPECT: "three" }), /^2 .*MOSAIK_EXPECT must be/);
    for (const name of ["MOSAIK_SECRET", "MOSAIK_GROUP_SECRET"])
      equal(await run({ MOSAIK_EXPECT: "1", MOSAIK_SECRET: undefined, [name]: SECRET }), "0 ");
    for (const name of ["MOSAIK_GROUP_SECRET", "MOSAIK_GROUP_SECRET_FILE"])
      match(await run({ MOSAIK_EXPECT: "1", [name]: "" }), new RegExp(`^2 .*${name} is empty`));

    const stopping = new AbortController();
    const variables = { ...CREDENTIALS, MOSAIK_EXPECT: "1" };
    const { ended, printed } = startMain(
      ["serve", "shop", "map:a", "--http", "127.0.0.1:0"],
      variables,
      stopping.signal,
    );
    while (printed.stdout === "") await setImmediate();
    await untilReady(printed.stdout.split("\n")[0] ?? "").finally(() => stopping.abort());
    equal(await ended, 0);
  });

  it("serves HTTPS, and explains certificate files that cannot work", async () => {
    const root = await Certificate.root("root");
    const leaf = await (await root.authority("middle")).leaf("server", { names: ["127.0.0.1"] });
    const { certificate, key } = leaf.writeTo(folder);
    const tls = (cert: string, key: string) => ["map:stock", "--tls-cert", cert, "--tls-key", key];
    await using server = await serveHere(tls(certificate, key));
    const [response] = await once(get(`${server.url}livez`, { ca: root.pem }), "response");
    equal(response.resume().statusCode, 200);
    await isRejected(["shop", ...tls(key, certificate)], /must name a PEM certificate/);
    await isRejected(["shop", ...tls(certificate, certificate)], /must name a PEM key/);
    await isRejected(["shop", ...tls(certificate, saved("other.key", root.keyPem))], /does not match/);
    await isRejected(["shop", ...tls(certificate, key), "--insecure"], /no effect/);
  });

  it("rejects wrong arguments and tokens, without printing a token", async () => {
    await isRejected(["map:a", "map:b"], /GROUP is missing/);
    for (const [args, message] of [
      [["constructor:b"], /collection 2 must be KIND:NAME.*priority-queue/],
      [["map:"], /must be KIND:NAME/],
      [["set:a"], /two collections are named `a`/],
      [["--http", "8080"], /must be HOST:PORT/],
      [["--http", "0.0.0.0:0"], /`--tls-cert` and `--tls-key`, or `--insecure`/],
      [["--tls-key", "key"], /pass both/],
      [["--max-bytes", "64"], /at least 1KiB/],
      [["--max-bytes", "64 apples"], /`256MiB`/],
      [["--expect", "3"], /MOSAIK_BOOTSTRAP, or pass `--expect 1`/],
      [["--token", TOKEN], /use MOSAIK_HTTP_TOKEN_FILE/],
    ] as const)
      await isRejected(["shop", "map:a", ...args], message);
    for (const [variables, message] of [
      [{ MOSAIK_HTTP_TOKEN: "" }, /clients need a token/],
      [{ MOSAIK_HTTP_TOKEN: `${TOKEN},short` }, /at least 16/],
      [{ MOSAIK_HTTP_TOKEN: `${TOKEN} # old` }, /contains a space/],
      [{ MOSAIK_HTTP_TOKEN: "/run/secrets/token" }, /token in MOSAIK_HTTP_TOKEN looks like a path/],
      [{ MOSAIK_GROUP_SECRET: `\${GROUP_SECRET_1}` }, /in MOSAIK_GROUP_SECRET looks like a placeholder/],
      [{ MOSAIK_SECRET: `${TOKEN}\n` }, /also the members' secret/],
      [{ MOSAIK_SECRETS_FILE: saved("secrets", `a different secret\r\n${TOKEN}\r\n`) }, /also the members' secret/],
      [{ MOSAIK_HTTP_TOKEN_FILE: TOKEN }, /cannot read MOSAIK_HTTP_TOKEN_FILE \(ENOENT\)/],
      [{ MOSAIK_HTTP_TOKEN_FILE: saved("empty", "\ufeff\r\n") }, /has no token/],
      [{ MOSAIK_HTTP_TOKEN_FILE: saved("env", `MOSAIK_HTTP_TOKEN=${TOKEN}`) }, /keep only the value/],
    ] as const)
      await isRejected(["shop", "map:a"], message, variables);
  });
});
