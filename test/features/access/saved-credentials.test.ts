// Keys, certificates, tokens and secrets as editors, shells and secret stores save them.
import { deepEqual, ok, rejects, throws } from "node:assert/strict";
import { generateKeyPairSync, randomBytes } from "node:crypto";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, it } from "node:test";
import { tokenIn } from "../../../src/cli/commands/ticket-checks.ts";
import { parseKeyJson } from "../../../src/identity/index.ts";
import { Network } from "../../../src/index.ts";
import { readKey } from "../../../src/settings/index.ts";
import {
  certificateTicket,
  certificateValidator,
  issueJwt,
  jwtTicket,
  jwtValidator,
} from "../../../src/tickets/index.ts";
import { Certificate } from "../../support/access/authority.ts";
import { isBadOption, isRefusal, PEER } from "../../support/access/verdicts.ts";

const folder = mkdtempSync(join(tmpdir(), "mosaik-saved-"));
after(() => rmSync(folder, { recursive: true, force: true }));

const root = await Certificate.root("root");
const leaf = await (await root.authority("middle")).leaf("orders");
const { privateKey, publicKey } = generateKeyPairSync("ed25519");
const PRIVATE = `${privateKey.export({ type: "pkcs8", format: "pem" })}`;
const PUBLIC = `${publicKey.export({ type: "spki", format: "pem" })}`;
const JWKS = JSON.stringify({ keys: [publicKey.export({ format: "jwk" })] }, null, 2);
const issue = (key: string | Uint8Array) => issueJwt({ key, peer: PEER.id, expiresInMs: 600_000 });
const TOKEN = Buffer.from(issue(PRIVATE).data).toString();

type Form = (text: string) => string | Buffer;

const FORMS: Readonly<Record<string, Form>> = {
  "a byte order mark and CRLF": (text) => `\ufeff${text.replaceAll("\n", "\r\n")}`,
  "final line breaks": (text) => `${text}\n\n`,
  "`\\n` as text": (text) => text.trim().replaceAll("\n", "\\n"),
  "`\\r\\n` as text": (text) => text.trim().replaceAll("\n", "\\r\\n"),
};

/** No credential works in these forms. */
const ENCODINGS: Readonly<Record<string, readonly [Form, RegExp]>> = {
  "UTF-16": [(text) => Buffer.from(`\ufeff${text}`, "utf16le"), /is not UTF-8/],
  "UTF-16 without a mark": [(text) => Buffer.from(text, "utf16le"), /is not UTF-8/],
  "big-endian UTF-16 without a mark": [(text) => Buffer.from(text, "utf16le").swap16(), /is not UTF-8/],
  base64: [(text) => Buffer.from(text).toString("base64").replaceAll(/.{76}/g, "$&\n"), /is encoded as base64/],
};

function save(name: string, content: string | Buffer): string {
  writeFileSync(join(folder, name), content);
  return join(folder, name);
}

for (const [name, form] of Object.entries(FORMS)) {
  it(`credentials work with ${name}`, async () => {
    const read = (text: string): string => readFileSync(save("file", form(text)), "utf8");
    for (const text of [PUBLIC, JWKS]) {
      for (const keys of [read(text), readKey({ name: "KEYS", text: save("keys", form(text)) })])
        ok(jwtValidator({ keys }).validate(issue(read(PRIVATE)), PEER));
      // As bytes, a public key must never become a shared secret.
      throws(() => jwtValidator({ keys: Buffer.from(form(text)) }), isBadOption(/bytes of a key file/));
    }
    const { tickets } = await tokenIn(save("token", form(`${TOKEN}\n`)), undefined);
    for (const { data } of [...tickets, jwtTicket(read(`${TOKEN}\n`))]) deepEqual(Buffer.from(data).toString(), TOKEN);
    const chain = leaf.chain.map(({ pem }) => pem).join("");
    const ticket = await certificateTicket({
      certificate: save("crt", form(chain)),
      key: save("key", form(leaf.keyPem)),
    })(PEER.id);
    for (const roots of [read(root.pem), save("ca", form(root.pem))])
      ok(certificateValidator({ roots }).validate(ticket, PEER));
  });
}

for (const [name, [form, cause]] of Object.entries(ENCODINGS)) {
  it(`credentials in ${name} fail at startup with that cause`, async () => {
    const read = (text: string): string => readFileSync(save("file", form(text)), "utf8");
    for (const text of [PUBLIC, JWKS]) {
      throws(() => jwtValidator({ keys: read(text) }), isBadOption(cause));
      throws(() => readKey({ name: "KEYS", text: save("keys", form(text)) }), cause);
      throws(() => jwtValidator({ keys: Buffer.from(form(text)) }), isBadOption(/bytes of a key file/));
    }
    throws(() => issue(read(PRIVATE)), isBadOption(cause));
    throws(() => jwtTicket(read(TOKEN)), isBadOption(cause));
    await rejects(tokenIn(save("token", form(TOKEN)), undefined), cause);
    for (const roots of [read(root.pem), save("ca", form(root.pem))])
      throws(() => certificateValidator({ roots }), isBadOption(cause));
    for (const file of [{ key: save("key", form(leaf.keyPem)) }, { certificate: save("crt", form(leaf.pem)) }]) {
      const tickets = certificateTicket({ ...leaf.writeTo(folder), ...file });
      await rejects(Network.create("shop", { tickets, logger: false }), cause);
    }
  });
}

it("PEM may have quotes around it and comments in Latin-1, but JSON needs its plain form", () => {
  for (const keys of [`'${PUBLIC}'`, JSON.stringify(PUBLIC), Buffer.from(`# Müller\n${PUBLIC}`, "latin1").toString()])
    ok(jwtValidator({ keys }).validate(issue(PRIVATE), PEER));
  for (const keys of [`'${JWKS}'`, JSON.stringify(JWKS)]) {
    throws(() => jwtValidator({ keys }), isBadOption(/has quotes around it/));
    throws(() => jwtValidator({ keys: Buffer.from(keys) }), isBadOption(/bytes of a key file/));
  }
});

it("`\\n` inside a string of a JWK keeps its meaning", () => {
  deepEqual(parseKeyJson(String.raw`{\n"kid": "corp\\node\n"\n}`), { kid: "corp\\node\n" });
});

it("a key that cannot be read gets a message with the cause", async () => {
  const der = publicKey.export({ type: "spki", format: "der" });
  const encrypted = privateKey.export({ type: "pkcs8", format: "pem", cipher: "aes-128-cbc", passphrase: "test" });
  for (const [content, cause] of [
    [PUBLIC.slice(0, 60), /missing BEGIN or END line/],
    [PUBLIC.replaceAll("-----", "\u2014\u2013"), /damaged or missing BEGIN/],
    [PUBLIC.replaceAll(/^/gm, "# "), /commented out/],
    [PUBLIC.replaceAll(/^|$/gm, "  "), /is indented/],
    [PUBLIC.replaceAll("\n", " "), /lost its line breaks/],
    [PUBLIC.replaceAll("\n", ""), /lost its line breaks/],
    [der, /is binary/],
    [der.toString("base64"), /without the BEGIN and END lines/],
    [encrypted, /is encrypted/],
    [`ssh-ed25519 AAAA${"C".repeat(64)}`, /SSH format/],
  ] as const) {
    const path = save("odd", content);
    throws(() => jwtValidator({ keys: readFileSync(path, "utf8") }), isBadOption(cause));
    throws(() => jwtValidator({ keys: readKey({ name: "KEYS", text: path }) }), cause);
    throws(() => jwtValidator({ keys: readFileSync(path) }), isBadOption(/bytes of a key file/));
    await rejects(certificateTicket({ ...leaf.writeTo(folder), key: path })(PEER.id), isRefusal(cause));
  }
  throws(() => jwtValidator({ keys: JWKS.slice(0, -3) }), isBadOption(/damaged JSON/));
});

it("a root that is commented out is not trusted", async () => {
  const roots = `${root.pem.replaceAll(/^/gm, "# ")}\n${(await Certificate.root("next")).pem}`;
  const ticket = await certificateTicket(leaf.writeTo(folder))(PEER.id);
  throws(() => certificateValidator({ roots }).validate(ticket, PEER), isRefusal(/not from a trusted CA/));
});

it("a certificate or public key never becomes a shared secret, whether it is DER, base64 or hex", () => {
  for (const der of [Buffer.from(root.der), publicKey.export({ type: "spki", format: "der" })]) {
    const hex = der.toString("hex");
    for (const form of [der, der.toString("base64"), hex, hex.replaceAll(/..\B/g, "$&:")])
      throws(() => jwtValidator({ keys: Buffer.from(form) }), isBadOption(/bytes of a key file/));
  }
  const secret = Buffer.from(`30${"1f".repeat(31)}`);
  ok(jwtValidator({ keys: secret }).validate(issue(secret), PEER));
});

it("a root in an unsupported PEM block is named, even next to a usable one", async () => {
  const [ticket, next] = [await certificateTicket(leaf.writeTo(folder))(PEER.id), await Certificate.root("next")];
  for (const label of ["TRUSTED CERTIFICATE", "PKCS7"]) {
    const [roots, cause] = [root.pem.replaceAll("CERTIFICATE", label), new RegExp(`a ${label} block`)];
    throws(() => certificateValidator({ roots }), isBadOption(cause));
    throws(() => certificateValidator({ roots: `${next.pem}\n${roots}` }).validate(ticket, PEER), isRefusal(cause));
  }
});

it("a root that is not marked as a CA is rejected with the extension that it lacks", () => {
  throws(() => certificateValidator({ roots: leaf.pem }), isBadOption(/basicConstraints/));
});

it("a token that cannot be read gets a message with the cause", () => {
  for (const [text, cause] of [
    [`${TOKEN}\n${TOKEN}`, /several tokens/],
    [JSON.stringify({ access_token: TOKEN }), /is JSON/],
    [`token: ${TOKEN}`, /other text around/],
    [`Bearer ${TOKEN}`, /`Bearer`/],
    [`"${TOKEN}"`, /has quotes/],
    [TOKEN.replaceAll(/.{40}/g, "$&\r\n"), /has line breaks/],
    [TOKEN.slice(0, 60), /cut off/],
  ] as const)
    throws(() => jwtTicket(text), isBadOption(cause));
});

it("a secret that the issuer saved differently is rejected with advice", () => {
  const bytes = randomBytes(32);
  const text = bytes.toString("hex");
  for (const [ours, theirs] of [
    [`${text}\n`, text],
    [`\ufeff"${text}" `, `${text}\n`],
    [text, bytes],
    [bytes.toString("base64"), bytes],
  ] as const)
    throws(
      () => jwtValidator({ keys: Buffer.from(ours) }).validate(issue(Buffer.from(theirs)), PEER),
      isRefusal(/exact bytes, so check its line ends and encoding/),
    );
});
