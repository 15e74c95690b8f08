import { deepEqual, equal, match, ok, rejects, throws } from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { pretendPlatform } from "../../test/support/other-systems.ts";
import { Identity, Secret } from "../identity/index.ts";
import { NodeSettings, ticketSources } from "../settings/index.ts";
import { optionsFromEnv } from "./from-env.ts";
import { Network } from "./network.ts";

const SECRET = "0123456789abcdef";
const folder = mkdtempSync(join(tmpdir(), "mosaik-env-"));
after(() => rmSync(folder, { recursive: true }));

function saved(content: string | Buffer, name = "secret"): string {
  writeFileSync(join(folder, name), content);
  return join(folder, name);
}

function accepts(verifier: string, prover: string): boolean {
  const [{ peerId }, exported] = [Identity.fromSeed(new Uint8Array(32)), new Uint8Array(32)];
  return new Secret(verifier).verify(peerId, exported, new Secret(prover).prove(peerId, exported));
}

test("`fromEnv` joins the network that the variables describe, and `create` ignores them", async (t) => {
  await using first = await Network.create("shop", { secret: SECRET, listen: "127.0.0.1:0" });
  const variables = {
    MOSAIK_SECRET_FILE: saved(`\ufeff"${SECRET}" \r\n`),
    MOSAIK_LISTEN: "127.0.0.1:0",
    MOSAIK_BOOTSTRAP: first.status().addresses.join(),
    MOSAIK_TAGS: "eu, gpu",
  };
  Object.assign(process.env, variables);
  t.after(() => {
    for (const name of Object.keys(variables)) delete process.env[name];
  });
  await using second = await Network.fromEnv("shop", { nodeName: "second", secret: undefined });
  await second.discovery.when.found({ signal: AbortSignal.timeout(10_000) });
  deepEqual([...second.discovery.self.tags], ["eu", "gpu"]);
  await using plain = await Network.create("shop");
  equal(plain.inspect().secrets.count, 0);
  await rejects(Network.fromEnv("shop", { datadir: "x" } as never), /did you mean `dataDir`/);
});

test("a secret file matches both the plain secret and the file's exact text", async () => {
  for (const content of [`\ufeff${SECRET}`, `${SECRET} \n`, `${SECRET}\r\n\r\n`, `'${SECRET}'\n`]) {
    const { options, warnings } = await optionsFromEnv({}, { MOSAIK_SECRET_FILE: saved(content) });
    equal(options.secret, content);
    for (const peer of [SECRET, `${SECRET}\n`, content]) ok(accepts(content, peer));
    deepEqual(warnings, []);
  }
  ok(!accepts(`"short"${" ".repeat(16)}`, "short"));
});

test("a secret that is not UTF-8 fails at startup, and the error does not show it", async () => {
  const utf16 = (text: string): Buffer => Buffer.from(text, "utf16le");
  const isNamed = (name: string) => (error: Error & { code: string }) => {
    equal(error.code, "bad-option");
    match(error.message, new RegExp(`${name}\`? is not UTF-8 text, and may be UTF-16`));
    return !error.message.replaceAll("\0", "").includes(SECRET);
  };
  for (const content of [
    ...[`\ufeff${SECRET}\r\n`, SECRET, `# old\n${SECRET}`].flatMap((text) => [utf16(text), utf16(text).swap16()]),
    Buffer.from(`${SECRET}é`, "latin1"),
    Buffer.alloc(32, 0x81),
  ]) {
    for (const name of ["MOSAIK_SECRET_FILE", "MOSAIK_SECRETS_FILE"])
      await rejects(optionsFromEnv({}, { [name]: saved(content) }), isNamed(name));
    const settings = new NodeSettings({ MOSAIK_GROUP_SECRET_FILE: saved(content) });
    throws(() => settings.groupSecret, isNamed("MOSAIK_GROUP_SECRET_FILE"));
    await rejects(Network.create("shop", { secret: [SECRET, content.toString()] }), isNamed("secret"));
  }
});

test("suspicious values are reported, without the secret", async () => {
  const rows = [
    [{ MOSAIK_SECRET_FILE: saved(`# production\n${SECRET}\n`, "lines") }, /^MOSAIK_SECRET_FILE has 2 lines/],
    [{ MOSAIK_SECRET_FILE: saved(`MOSAIK_SECRET=${SECRET}\n`, "dotenv") }, /contains `MOSAIK_SECRET=`/],
    [{ MOSAIK_DATA_DIR: "" }, /keeps its data in memory/],
    [{ MOSAIK_SECRET: "" }, /has no secret/],
  ] as const;
  for (const [variables, expected] of rows) {
    const text = (await optionsFromEnv({}, variables)).warnings.join();
    match(text, expected);
    ok(!text.includes(SECRET));
  }
});

test("empty settings and guessable or ambiguous secrets cause a warning", async (t) => {
  const rows = [
    [{ MOSAIK_SECRET_FILE: "" }, /^MOSAIK_SECRET_FILE is empty, so this node has no secret/],
    [{ MOSAIK_DATA_DIR: "" }, /^MOSAIK_DATA_DIR is empty, so this node keeps its data in memory$/],
    [{ MOSAIK_SECRETS_FILE: saved(`\${MOSAIK_SECRET}\n${SECRET}\n`, "rotation") }, /line 1 .* placeholder/],
    [{ MOSAIK_SECRET: "/shop/shared/cluster" }, /looks like a path/],
    [{ MOSAIK_SECRET: " ".repeat(20) }, /fewer than 16 characters/],
    [{ MOSAIK_SECRET_FILE: saved(`\ufeff"abcde"${" ".repeat(16)}\r\n`, "short") }, /fewer than 16 characters/],
    [{ MOSAIK_SECRET: `${SECRET}\\n` }, /ends in `\\n` as text/],
    [{ MOSAIK_SECRET_FILE: saved(SECRET, "both"), MOSAIK_SECRET: `${SECRET}0` }, /MOSAIK_SECRET is ignored/],
    [{ MOSAIK_SECRET_FILE: `${saved(`${SECRET}\n`, "same")}\r`, MOSAIK_SECRET: SECRET }, /^$/],
    [{ MOSAIK_SECRET_FILE: "", MOSAIK_SECRET: `/aB3/${SECRET}` }, /^$/],
  ] as const;
  for (const [at, [variables, expected]] of rows.entries()) {
    await t.test(`${at}: ${expected}`, async () => {
      const text = (await optionsFromEnv({}, variables)).warnings.join();
      match(text, expected);
      ok(!text.includes(SECRET));
    });
  }
});

test("a secret file is read only once, because it may be a pipe", () => {
  const path = saved(SECRET, "pipe");
  const settings = new NodeSettings({ MOSAIK_SECRET_FILE: path, MOSAIK_GROUP_SECRET_FILE: path });
  deepEqual([settings.secret, settings.groupSecret], [SECRET, SECRET]);
  saved("", "pipe");
  deepEqual([settings.secret, settings.groupSecret], [SECRET, SECRET]);
});

test("a wrong variable is named, unless its option is overridden", async () => {
  const rows = [
    [{ MOSAIK_SECRET_FILE: join(folder, "missing") }, /cannot read MOSAIK_SECRET_FILE \(ENOENT\)/],
    [{ MOSAIK_SECRET_FILE: " " }, /cannot read MOSAIK_SECRET_FILE/],
    [{ MOSAIK_SECRET_FILE: saved("\n") }, /MOSAIK_SECRET_FILE names an empty file/],
    [{ MOSAIK_SECRET: `\${MOSAIK_SECRET}` }, /in MOSAIK_SECRET looks like a placeholder.* MOSAIK_SECRETS_FILE/],
    [{ MOSAIK_SECRET_FILE: saved("/run/secrets/mosaik\n", "path") }, /in MOSAIK_SECRET_FILE looks like a path/],
    [{ MOSAIK_REQUIRE_ISSUER: "https://issuer.invalid", MOSAIK_REQUIRE_KEYS_FILE: "jwks" }, /would admit any peer/],
    [{ MOSAIK_REQUIRE_ROOTS_FILE: "" }, /^MOSAIK_REQUIRE_ROOTS_FILE is empty/],
    [{ MOSAIK_REQUIRE_ROOTS_FILE: "ca.crt", MOSAIK_REQUIRE_NAMES: "" }, /^MOSAIK_REQUIRE_NAMES is empty/],
    [{ MOSAIK_REQUIRE_KEYS_FILE: "issuer.pub", MOSAIK_REQUIRE_SUBJECT: " " }, /^MOSAIK_REQUIRE_SUBJECT is empty/],
    [{ MOSAIK_TICKET_PROGRAM: "get-token" }, /admit peers that have none/],
    [{ MOSAIK_REQUIRE_ISSUER: "https://issuer.invalid" }, /would admit any peer/],
  ] as const;
  for (const [variables, message] of rows) {
    await rejects(optionsFromEnv({}, variables), { code: "bad-option", message });
    equal((await optionsFromEnv({ secret: SECRET, require: {} }, variables)).options.secret, SECRET);
  }
});

test("MOSAIK_RELAY is a switch, and an override wins", async () => {
  const relayOf = async (MOSAIK_RELAY: string, relay?: boolean): Promise<unknown> =>
    (await optionsFromEnv({ relay }, { MOSAIK_RELAY })).options.relay;
  deepEqual(
    [await relayOf("1"), await relayOf("false"), await relayOf(""), await relayOf("1", false)],
    [true, false, undefined, false],
  );
  await rejects(relayOf("yes"), { code: "bad-option", message: /MOSAIK_RELAY must be 1 or 0/ });
});

test("MOSAIK_ADVERTISE is ignored if `listen` overrides MOSAIK_LISTEN with another address", async () => {
  const variables = { MOSAIK_LISTEN: "0.0.0.0:7000", MOSAIK_ADVERTISE: "a.example:7000" };
  const { options, warnings } = await optionsFromEnv({ listen: "0.0.0.0:7001" }, variables);
  equal(options.advertise, undefined);
  equal(warnings.filter((text) => text.startsWith("MOSAIK_ADVERTISE is ignored")).length, 1);
  equal((await optionsFromEnv({ listen: "0.0.0.0:7000" }, variables)).options.advertise, "a.example:7000");
});

test("MOSAIK_ADVERTISE sets `advertise`, and an override wins", async () => {
  const variables = { MOSAIK_ADVERTISE: "a.example:7000" };
  equal((await optionsFromEnv({}, variables)).options.advertise, "a.example:7000");
  deepEqual((await optionsFromEnv({ advertise: [] }, variables)).options.advertise, []);
});

test("quotes from an environment file get a warning, and are stripped only where they are invalid", async () => {
  const variables = { MOSAIK_BOOTSTRAP: '"a:1, b:2"', MOSAIK_RELAY: "'True'", MOSAIK_TAGS: '"eu,gpu"' };
  const { options, warnings } = await optionsFromEnv({}, variables);
  deepEqual([options.bootstrap, options.relay, options.tags], ["a:1, b:2", true, ['"eu', 'gpu"']]);
  match(warnings.join("\n"), /BOOTSTRAP has quotes.*ignored.*\n.*RELAY has quotes.*\n.*TAGS has quotes.*part of it/);
  equal(new NodeSettings({ MOSAIK_RELAY: "FALSE" }).relay, false);
  await rejects(optionsFromEnv({}, { MOSAIK_REQUIRE_CLAIMS: '""' }), /must be a JSON object/);
});

test("quotes around the path of a file are ignored, but an empty path never lifts a rule", async () => {
  const { options, warnings } = await optionsFromEnv({}, { MOSAIK_SECRET_FILE: `"${saved(SECRET, "my secret")}"` });
  equal(options.secret, SECRET);
  match(warnings.join(), /^MOSAIK_SECRET_FILE has quotes.*ignored/);
  const read = (name: string, text: string) => new NodeSettings({ [name]: text }).given(name)?.text;
  equal(read("MOSAIK_HTTP_TOKEN_FILE", '"tokens.txt"'), "tokens.txt");
  equal(read("MOSAIK_TICKET_PROGRAM", `'["get-token", "--peer"]'`), '["get-token", "--peer"]');
  for (const name of ["MOSAIK_SECRET_FILE", "MOSAIK_REQUIRE_KEYS_FILE"])
    await rejects(optionsFromEnv({}, { [name]: '""' }), { code: "bad-option" });
});

for (const [platform, expected] of [
  ["win32", "my data"],
  ["linux", '"my data"'],
] as const) {
  test(`on ${platform}, MOSAIK_DATA_DIR="my data" names the folder ${expected}`, (t) => {
    pretendPlatform(t, platform);
    equal(new NodeSettings({ MOSAIK_DATA_DIR: '"my data"' }).optionalDataDir, expected);
  });
}

test("a ticket program that cannot start gets advice, even if Node throws the error", async () => {
  const [source] = await ticketSources(new NodeSettings({ MOSAIK_TICKET_PROGRAM: join(saved(""), "get-token") }));
  ok(source !== undefined);
  await rejects(source(Identity.fromSeed(new Uint8Array(32)).peerId), /could not be started \(E\w+\).*without a shell/);
});

test("a ticket program that prints too much is reported as such", async () => {
  const MOSAIK_TICKET_PROGRAM = JSON.stringify([process.execPath, "-p", "'x'.repeat(70_000)"]);
  const [source] = await ticketSources(new NodeSettings({ MOSAIK_TICKET_PROGRAM }));
  ok(source !== undefined);
  await rejects(source(Identity.fromSeed(new Uint8Array(32)).peerId), /it printed more than 64 KiB$/);
});

test("`advertise` with a wildcard or port 0 gets a warning", async () => {
  const warnings: string[] = [];
  const logger = {
    ...console,
    debug: () => {},
    info: () => {},
    warn: (_: object, text: string) => void warnings.push(text),
  };
  await using network = await Network.create("shop", { advertise: "0.0.0.0:7000, 127.0.0.1:7000", logger });
  await network.update({ advertise: "127.0.0.1:0, [::]:7000" });
  deepEqual(
    warnings.map((text) => /has (.*?),/.exec(text)?.[1]),
    ["the wildcard 0.0.0.0", "port 0", "the wildcard ::"],
  );
});

test("MOSAIK_FORMATION takes a word, or the ordinal or name of a pod", async () => {
  const formationOf = async (MOSAIK_FORMATION: string) =>
    (await optionsFromEnv({}, { MOSAIK_FORMATION })).options.formation;
  const given = ["", "allowed", "never\r\n", '"never"', "0", " 12 ", "web-3", "shop-v2-10"];
  deepEqual(await Promise.all(given.map(formationOf)), [undefined, "allowed", "never", "never", 0, 12, 3, 10]);
  for (const text of ["false", "-1", "1.5", "web-7d9f8-x2k4q", "$(POD_NAME)"])
    await rejects(formationOf(text), { code: "bad-option", message: /MOSAIK_FORMATION must be/ });
  equal((await optionsFromEnv({ formation: "allowed" }, { MOSAIK_FORMATION: "wrong" })).options.formation, "allowed");
});

test("MOSAIK_ZONE sets `zone`, which is one short line", async () => {
  const read = async (MOSAIK_ZONE: string, zone?: string) => {
    const { options, warnings } = await optionsFromEnv({ zone }, { MOSAIK_ZONE });
    return [options.zone, ...warnings.map((warning) => warning.split(",")[0])];
  };
  deepEqual(await read("eu-west-1a\r\n"), ["eu-west-1a"]);
  deepEqual(await read('"eu"'), ["eu", "MOSAIK_ZONE has quotes around its value"]);
  deepEqual(await read(""), [undefined, "MOSAIK_ZONE is empty"]);
  deepEqual(await read("", "us"), ["us"]);
  for (const zone of [1, ["eu"], "eu\nus", "é".repeat(65)])
    await rejects(Network.create("shop", { zone } as never), { code: "bad-option", details: { option: "zone" } });
  await rejects(Network.create("shop", { region: "eu" } as never), /set `zone`/);
});

const NEWER = "fedcba9876543210";

test("MOSAIK_SECRETS_FILE has one secret on each line, however it was saved", async () => {
  for (const content of [
    `${NEWER}\n${SECRET}`,
    `${NEWER}\r${SECRET}\r`,
    `\ufeff${NEWER}\r\n\r\n \t\r\n  ${SECRET} \r\n\r\n`,
    `\ufeff# the new secret comes first\n${NEWER}\n  # remove this one next week\n\ufeff${SECRET}\n`,
    `"${NEWER}"\n"${SECRET}"\n`,
  ]) {
    const { options, warnings } = await optionsFromEnv({}, { MOSAIK_SECRETS_FILE: saved(content) });
    deepEqual([options.secret, warnings], [[NEWER, SECRET], []]);
  }
  deepEqual(new NodeSettings({ MOSAIK_SECRETS_FILE: saved(`"#${SECRET}"`) }).secret, [`#${SECRET}`]);
});

test("MOSAIK_SECRETS_FILE replaces the other variables, unless it is empty", async () => {
  const others = { MOSAIK_SECRET: SECRET, MOSAIK_SECRET_FILE: saved(SECRET, "single") };
  const { options, warnings } = await optionsFromEnv({}, { ...others, MOSAIK_SECRETS_FILE: saved(NEWER) });
  deepEqual(options.secret, [NEWER]);
  match(warnings.join(), /MOSAIK_SECRET_FILE is ignored.*MOSAIK_SECRET is ignored/);
  equal(new NodeSettings({ ...others, MOSAIK_SECRETS_FILE: "" }).secret, SECRET);
  match((await optionsFromEnv({}, { MOSAIK_SECRETS_FILE: "" })).warnings.join(), /has no secret/);
});

test("a mistake in MOSAIK_SECRETS_FILE is reported without the secret", async () => {
  const read = (content: string) => optionsFromEnv({}, { MOSAIK_SECRETS_FILE: saved(content) });
  for (const [content, message] of [
    ["\ufeff\r\n", /names an empty file/],
    ["# the secrets of production\n", /has no secret/],
    [`${SECRET}\r\n\r\nold:`, /line 3 of MOSAIK_SECRETS_FILE must have at least 16 characters, got 4:/],
    [`${SECRET}\n${Buffer.from(NEWER, "utf16le")}`, /line 2 .* is not UTF-8/],
    [`${SECRET}\n`.repeat(9), /at most 8 secrets, got 9/],
  ] as const)
    await rejects(read(content), { code: "bad-option", message });
  for (const line of [`${SECRET} # old`, `${SECRET},${NEWER}`, `MOSAIK_SECRET=${SECRET}`, "$THE_PREVIOUS_SECRET"]) {
    const warning = (await read(`${NEWER}\n${line}\n`)).warnings.join();
    match(warning, /line 2 of MOSAIK_SECRETS_FILE/);
    ok(!warning.includes(SECRET));
  }
});
