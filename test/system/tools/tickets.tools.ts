// Certificates that `openssl` makes. `openssl verify` judges each chain too.
import { equal, ok, throws } from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, dirname, join } from "node:path";
import { after, it } from "node:test";
import type { Ticket } from "../../../src/index.ts";
import { certificateTicket, certificateValidator } from "../../../src/tickets/index.ts";
import { Reader, stepsOf } from "../../lint/docs/programs.ts";
import { isRefusal, OTHER_PEER, PEER } from "../../support/access/verdicts.ts";
import { tool } from "./programs.ts";

const CA = "basicConstraints=critical,CA:TRUE\nkeyUsage=critical,keyCertSign,cRLSign";
const LEAF =
  "basicConstraints=CA:FALSE\nextendedKeyUsage=serverAuth,clientAuth\nsubjectAltName=URI:spiffe://shop/orders,DNS:orders";
const P256 = "ec -pkeyopt ec_paramgen_curve:P-256";
const { path } = tool("openssl");
const folder = mkdtempSync(join(tmpdir(), "mosaik-openssl-"));
after(() => rmSync(folder, { recursive: true, force: true }));

/** The names of a certificate and of those above it. */
type Chain = readonly string[];
let made = 0;

function openssl(command: string): boolean {
  return spawnSync(path, command.trim().split(/ +/), { cwd: folder, timeout: 60_000 }).status === 0;
}

function issue(above: Chain, extensions: string, { key = P256, signing = "" } = {}): Chain {
  const name = `c${++made}`;
  const signer = above[0] === undefined ? `-key ${name}.key` : `-CA ${above[0]}.crt -CAkey ${above[0]}.key`;
  writeFileSync(join(folder, `${name}.ext`), extensions);
  ok(openssl(`req -new -newkey ${key} -noenc -keyout ${name}.key -subj /O=shop/CN=${name} -out ${name}.csr`));
  ok(openssl(`x509 -req -in ${name}.csr ${signer} -extfile ${name}.ext -days 2 -out ${name}.crt ${signing}`));
  return [name, ...above];
}

function ticketOf(chain: Chain): Promise<Ticket> {
  const certificate = join(folder, "chain.crt");
  writeFileSync(certificate, chain.map((name) => readFileSync(join(folder, `${name}.crt`), "utf8")).join(""));
  return certificateTicket({ certificate, key: join(folder, `${chain[0]}.key`) })(PEER.id);
}

/** @param reason - undefined for a chain that is accepted */
async function evaluate(
  chain: Chain,
  root: Chain,
  reason?: RegExp,
  isValidForOpenssl = reason === undefined,
): Promise<void> {
  const ticket = await ticketOf(chain);
  const validator = certificateValidator({ roots: join(folder, `${root[0]}.crt`), names: "spiffe://shop/orders" });
  equal(
    openssl(`verify -auth_level 2 -trusted ${root[0]}.crt -untrusted chain.crt ${chain[0]}.crt`),
    isValidForOpenssl,
  );
  throws(() => validator.validate(ticket, OTHER_PEER), isRefusal(/for another peer/));
  if (reason === undefined) ok(validator.validate(ticket, PEER) instanceof Date);
  else throws(() => validator.validate(ticket, PEER), isRefusal(reason));
}

for (const options of [
  { key: P256 },
  { key: "ec -pkeyopt ec_paramgen_curve:P-384", signing: "-sha384" },
  { key: "ed25519" },
  { key: "rsa:2048" },
  { key: "rsa:2048", signing: "-sigopt rsa_padding_mode:pss" },
]) {
  it(`accepts a chain of ${Object.values(options).join(" ")}`, async () => {
    const root = issue([], CA, options);
    await evaluate(issue(issue(root, CA, options), LEAF, options), root);
  });
}

it("refuses a foreign CA, a leaf as issuer, a path that is too long, weak keys and signatures, and unknown critical extensions", async () => {
  const root = issue([], CA);
  await evaluate(issue(issue([], CA), LEAF), root, /not from a trusted CA/);
  await evaluate(issue(issue(root, LEAF), LEAF), root, /is not allowed to issue/);
  await evaluate(
    issue(issue(issue(root, "basicConstraints=critical,CA:TRUE,pathlen:0"), CA), LEAF),
    root,
    /exceeds a CA's path length limit/,
  );
  await evaluate(issue(issue(root, CA, { key: "rsa:1024" }), LEAF), root, /weak or unsupported key/);
  await evaluate(issue(root, LEAF, { signing: "-sha1" }), root, /weak algorithm/);
  await evaluate(
    issue(issue(root, CA, { key: "rsa:2048" }), LEAF, { signing: "-sha1 -sigopt rsa_padding_mode:pss" }),
    root,
    /weak algorithm/,
  );
  await evaluate(issue(issue(root, `${CA}\n1.2.3.4=critical,ASN1:NULL`), LEAF), root, /critical extension 1\.2\.3\.4/);
});

it("refuses name constraints, also those that the certificate meets", async () => {
  const root = issue([], CA);
  await evaluate(
    issue(issue(root, `${CA}\nnameConstraints=critical,permitted;DNS:orders`), LEAF),
    root,
    /name constraints/,
    true,
  );
});

it("docs/guides/tickets.md: Certificates from a CA", async () => {
  process.env["PATH"] = `${dirname(path)}${delimiter}${process.env["PATH"]}`;
  await using reader = await Reader.open();
  await reader.follow(stepsOf("docs/guides/tickets.md", "Certificates from a CA"));
});
