// The command in networks that admit by ticket, and `mosaik ticket`.
import { deepEqual, doesNotMatch, equal, match } from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe, it } from "node:test";
import { defineMap, Network, type NetworkOptions, type PeerId } from "../../../src/index.ts";
import { certificateTicket, certificateValidator, issueJwt, jwtValidator } from "../../../src/tickets/index.ts";
import { Certificate } from "../../support/access/authority.ts";
import { type Ended, endOf } from "../../support/children.ts";
import { OpenIdServer } from "../access/openid-server.ts";
import { mosaik, startMosaik } from "./mosaik.ts";

const PEER = "ab".repeat(32);
const HOSTILE = "\u202e<b>eve";
const folder = mkdtempSync(join(tmpdir(), "mosaik-tickets-"));
const at = (name: string): string => join(folder, name);
const networks: Network[] = [];
after(async () => {
  await Promise.all(networks.map((network) => network.close()));
  rmSync(folder, { recursive: true });
});

async function start(nodeName: string, options: NetworkOptions): Promise<Network> {
  const network = await Network.create("shop", { nodeName, listen: "127.0.0.1:0", logger: false, ...options });
  networks.push(network);
  return network;
}

function fails({ exitCode, stdout, stderr }: Ended, expected: number, said: RegExp): void {
  match(stdout + stderr, said);
  equal(exitCode, expected);
}

const made = await mosaik(["ticket", "keys", at("issuer")]);
const key = readFileSync(at("issuer.key"), "utf8");
const member = (subject: string): NetworkOptions => ({
  tickets: (peer: PeerId) => issueJwt({ key, peer, subject, expiresInMs: 3_600_000 }),
  require: { ticket: jwtValidator({ keys: readFileSync(at("issuer.pub"), "utf8") }) },
});
const ada = await start("ada", member("orders"));
const bootstrap = ada.status().addresses.join();
await (await start("bob", { ...member(HOSTILE), bootstrap })).discovery.when.found();
const shop = ada.collections.join("shop", { expect: 1 });
await shop.collection(defineMap<string, number>("levels")).set("nails", 7);
const NOWHERE = { MOSAIK_NETWORK: "shop", MOSAIK_BOOTSTRAP: bootstrap };
const SIGNS = { ...NOWHERE, MOSAIK_ISSUER_KEY_FILE: at("issuer.key") };
const TRUSTS = { MOSAIK_REQUIRE_KEYS_FILE: at("issuer.pub") };

describe("an inspection client", { concurrency: 2 }, () => {
  it("without a ticket, prints which variables to set", async () => {
    fails(await mosaik(["status"], NOWHERE), 3, /does not admit this command.*set MOSAIK_CERTIFICATE_FILE/);
    fails(await mosaik(["get", "shop/levels", "--json"], NOWHERE), 3, /"not-admitted".*MOSAIK_TICKET_PROGRAM/);
  });

  it("with an issuer's key sees who is admitted by what, as text", async () => {
    const { exitCode, stdout } = await mosaik(["status"], SIGNS);
    match(stdout, /^NODE +EXPIRES +ADMITTED BY\nada +in \d+ min +a token for orders\nbob .* for \\u202e<b>eve$/m);
    equal(exitCode, 0);
  });

  it("gets its token from a program that no shell runs", async () => {
    const script = at("a program; $HOME.cjs");
    writeFileSync(
      script,
      `const part = (value) => Buffer.from(JSON.stringify(value)).toString("base64url");
const signed = part({ alg: "EdDSA" }) + "." + part({ sub: process.argv[2], exp: Math.floor(Date.now() / 1000) + 60 });
console.log(signed + "." + require("node:crypto").sign(null, Buffer.from(signed), ${JSON.stringify(key)}).toString("base64url"));`,
    );
    const env = { ...NOWHERE, MOSAIK_TICKET_PROGRAM: JSON.stringify([process.execPath, script]) };
    deepEqual(await mosaik(["get", "shop/levels", "nails"], env), { exitCode: 0, stdout: "7\n", stderr: "" });
    const failed = await mosaik(["status"], { ...NOWHERE, MOSAIK_TICKET_PROGRAM: "false" });
    fails(failed, 3, /^mosaik: MOSAIK_TICKET_PROGRAM did not provide a ticket: it exited with code 1/);
  });

  it("shows a certificate and tags, and `doctor` tries them", async () => {
    const root = await Certificate.root("root");
    writeFileSync(at("root.pem"), root.pem);
    const files = (await root.leaf("admin", { names: ["admin.shop.example"] })).writeTo(folder);
    const require = { tags: "shop", ticket: certificateValidator({ roots: root.pem }) };
    const cyd = await start("cyd", { tags: ["shop"], tickets: certificateTicket(files), require });
    const env = {
      ...{ ...NOWHERE, MOSAIK_BOOTSTRAP: cyd.status().addresses.join(), MOSAIK_REQUIRE_ROOTS_FILE: at("root.pem") },
      ...{ MOSAIK_CERTIFICATE_FILE: files.certificate, MOSAIK_CERTIFICATE_KEY_FILE: files.key },
    };
    const { stdout } = await mosaik(["doctor"], { ...env, MOSAIK_TAGS: "shop" });
    match(
      stdout,
      /✓ Ticket .*certificate.*\n✓ Own rule +accepts a certificate for admin.shop.example\n✓ .* cyd answers/,
    );
    fails(await mosaik(["doctor"], env), 1, /✗ .* does not admit this command. See the node's log for the reason/);
  });

  it("does not print a key that was given in place of its path", async () => {
    const ended = await mosaik(["status"], { ...NOWHERE, MOSAIK_ISSUER_KEY_FILE: key });
    fails(ended, 2, /MOSAIK_ISSUER_KEY_FILE must be the path of a readable file/);
    doesNotMatch(ended.stderr, /PRIVATE/);
  });
});

describe("a command that is a peer", { concurrency: 2 }, () => {
  it("refuses to be an open door", async () => {
    fails(await mosaik(["listen", "prices"], SIGNS), 2, /admit peers that have none.*MOSAIK_REQUIRE_ROOTS_FILE/);
    const withSecret = { ...SIGNS, MOSAIK_SECRET: "a secret of this test only" };
    fails(await mosaik(["beacon"], withSecret), 2, /admit peers that have none/);
    const anybody = { ...SIGNS, MOSAIK_REQUIRE_ISSUER: "http://127.0.0.1:1" };
    fails(await mosaik(["beacon"], anybody), 2, /any peer with a token/);
  });

  it("prints what to set if it is rejected, and writes with a ticket", async () => {
    const args = ["set", "shop/levels", "screws", "3"];
    fails(await mosaik(args, NOWHERE), 3, /does not admit this node\. .*set MOSAIK_CERTIFICATE_FILE/);
    const ofGroup = { MOSAIK_GROUP_REQUIRE_KEYS_FILE: at("issuer.pub") };
    fails(await mosaik(args, { ...SIGNS, ...TRUSTS, ...ofGroup }), 0, /^\d+\n$/);
  });

  it("as a beacon, introduces members to each other but reveals none to outsiders", async () => {
    const beacon = startMosaik(["beacon", "--listen", "127.0.0.1:0"], { env: { ...SIGNS, ...TRUSTS } });
    try {
      const address = String(await once(beacon.stdout ?? beacon, "data")).trim();
      const stranger = await start("stranger", {});
      equal(await stranger.discovery.dial(address).catch(() => "refused"), "refused");
      const dan = await start("dan", { ...member("orders"), bootstrap: address });
      await dan.discovery.when.found({ where: ({ id }) => id === ada.peerId });
      deepEqual(stranger.discovery.peers(), []);
    } finally {
      beacon.kill("SIGTERM");
      await once(beacon, "exit");
    }
  });
});

describe("mosaik ticket", { concurrency: 2 }, () => {
  it("makes a key that only its owner reads, and overwrites none", async () => {
    deepEqual([made.exitCode, statSync(at("issuer.key")).mode & 0o777], [0, 0o600]);
    fails(await mosaik(["ticket", "keys", at("issuer")]), 1, /already exists/);
    equal(readFileSync(at("issuer.key"), "utf8"), key);
  });

  it("issues a token, shows it, and says why it is refused", async () => {
    const claims = ["--subject", "orders", "--claims", '{"role":"writer"}'];
    const { stdout: token } = await mosaik([
      "ticket",
      "issue",
      PEER,
      "--key",
      at("issuer.key"),
      "--for",
      "2d",
      ...claims,
    ]);
    writeFileSync(at("token"), token);
    const shown = startMosaik(["ticket", "show", "-", "--json"], { stdio: "pipe" });
    shown.stdin?.end(token);
    const [{ peer, claims: said }] = JSON.parse((await endOf(shown)).stdout).tickets;
    deepEqual([peer, said.role, Math.round((said.exp - said.iat) / 3_600)], [PEER, "writer", 48]);
    const check = (...more: string[]) => mosaik(["ticket", "check", at("token"), ...more], TRUSTS);
    fails(await check(...claims), 0, /^accepted: a token for orders, until \d{4}-/);
    fails(await check("--peer", "cd".repeat(32), "--json"), 1, /"code":"refused".*for another peer/);
    fails(await mosaik(["ticket", "check", token.trim()], TRUSTS), 2, /^mosaik: FILE must be the path[^.]*$/);
  });

  it("checks against the keys of an issuer, and distinguishes an outage from a rejection", async () => {
    const issuer = await OpenIdServer.start();
    const args = ["ticket", "check", at("published"), "--issuer", issuer.origin];
    try {
      writeFileSync(at("published"), await issuer.token(PEER));
      fails(await mosaik(args), 0, /^accepted: a token from http/);
      fails(await mosaik(["ticket", "check", "--issuer", issuer.origin], SIGNS), 1, /from a different issuer/);
    } finally {
      await issuer[Symbol.asyncDispose]();
    }
    fails(await mosaik(args), 3, /cannot validate the ticket/);
  });
});

it("a public key in an unknown form is no shared secret, and a JWK of the type `oct` is one", async () => {
  writeFileSync(at("ssh.pub"), "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIPlaceholderOfAPublicKeyForThisTest ada\n");
  writeFileSync(at("shared.json"), JSON.stringify({ kty: "oct", k: Buffer.alloc(32, 7).toString("base64url") }));
  const check = (name: string): Promise<Ended> =>
    mosaik(["ticket", "check"], { MOSAIK_ISSUER_KEY_FILE: at(name), MOSAIK_REQUIRE_KEYS_FILE: at(name) });
  fails(await check("ssh.pub"), 2, /must contain a PEM or JWK key/);
  equal((await check("shared.json")).exitCode, 0);
});
