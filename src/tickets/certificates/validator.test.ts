import { deepEqual, equal, ok, rejects, throws } from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe, it } from "node:test";
import { Certificate, type CertificateInit, x509 } from "../../../test/support/access/authority.ts";
import { isBadOption, isRefusal, isUndecided, OTHER_PEER, PEER } from "../../../test/support/access/verdicts.ts";
import type { Ticket } from "../../discovery/index.ts";
import { certificateTicket, certificateValidator, decodeProof, encodeProof } from "./index.ts";
import { CERTIFICATE_CLASS, signProof } from "./ticket-codec.ts";

const HOUR = 3_600_000;
const TOLERANCE = 30_000;
const folder = mkdtempSync(join(tmpdir(), "mosaik-certificates-"));
after(() => rmSync(folder, { recursive: true, force: true }));

const root = await Certificate.root("root");
const middle = await root.authority("middle");
const orders = await middle.leaf("orders", { names: ["spiffe://shop/orders", "Orders.shop.example"] });
const validator = certificateValidator({ roots: root.pem });

function ticketOf(leaf: Certificate): Promise<Ticket> {
  return certificateTicket(leaf.writeTo(folder))(PEER.id);
}

/** A ticket without the checks of `certificateTicket`, as an attacker would make it. */
function shown(leaf: Certificate, { chain = leaf.chain, untilMs = Date.now() + HOUR } = {}): Ticket {
  const unsigned = { leaf: leaf.der, intermediates: chain.slice(1).map(({ der }) => der), untilMs };
  return { class: CERTIFICATE_CLASS, data: encodeProof(signProof(leaf.key, PEER.id, unsigned)) };
}

function refuses(ticket: Ticket, reason: RegExp, by = validator): void {
  throws(() => by.validate(ticket, PEER), isRefusal(reason));
}

function accepts(ticket: Ticket, by = validator): void {
  ok(by.validate(ticket, PEER) instanceof Date);
}

describe("a certificate is accepted", () => {
  for (const keyKind of ["P-256", "P-384", "P-521", "Ed25519", "RSA"] as const) {
    it(`with keys of ${keyKind}, through an intermediate`, async () => {
      const top = await Certificate.root("top", { keyKind });
      const leaf = await (await top.authority("middle", { keyKind })).leaf("orders", { keyKind });
      accepts(await ticketOf(leaf), certificateValidator({ roots: top.pem }));
    });
  }

  it("for an hour at most, or until the first end in its chain", async () => {
    const ticket = await ticketOf(orders);
    ok(Number(ticket.expires) <= Date.now() + HOUR);
    equal(Number(validator.validate(ticket, PEER)), Number(ticket.expires) + TOLERANCE);
    const notAfterMs = Math.floor(Date.now() / 1_000) * 1_000 + HOUR / 2;
    const leaf = await (await root.authority("brief", { notAfterMs })).leaf("orders");
    equal(Number((await ticketOf(leaf)).expires), notAfterMs);
    equal(Number(validator.validate(shown(leaf), PEER)), notAfterMs + TOLERANCE);
  });

  it("in the bytes of the first version of its ticket", () => {
    const old = JSON.parse(
      readFileSync(new URL("../../../test/compat/vectors/certificate-ticket.json", import.meta.url), "utf8"),
    );
    const byOldRoot = certificateValidator({ roots: old.root });
    equal(byOldRoot.class, old.class);
    accepts({ class: old.class, data: Buffer.from(old.data, "base64") }, byOldRoot);
  });

  it("with a time after 2049, which has another form", async () => {
    accepts(shown(await root.leaf("lasting", { notAfterMs: Date.UTC(2060, 0) })));
  });

  it("by any of its DNS names and URIs, and is described by the name that fits", () => {
    for (const name of ["spiffe://shop/orders", "orders.SHOP.example"]) {
      const named = certificateValidator({ roots: root.pem, names: ["other", name] });
      accepts(shown(orders), named);
      equal(named.describe?.(shown(orders)), `a certificate for ${name}`);
    }
    equal(validator.describe?.(shown(orders)), "a certificate for spiffe://shop/orders");
  });

  it("without alternative names, and is described by its common name", async () => {
    equal(validator.describe?.(await ticketOf(await root.leaf("plain", { names: [] }))), "a certificate for plain");
  });

  it("by an intermediate that is given as a root, and by a renewed root beside its expired self", async () => {
    accepts(shown(orders), certificateValidator({ roots: middle.pem }));
    const expired = await Certificate.root("root", { keyOf: root, notAfterMs: Date.now() - HOUR });
    accepts(shown(orders), certificateValidator({ roots: [expired.pem, root.pem] }));
    refuses(shown(orders), /an issuer of its certificate has expired/, certificateValidator({ roots: expired.pem }));
  });

  it("from one file that also has the key and the root, which the ticket leaves out", async () => {
    const path = join(folder, "all.pem");
    writeFileSync(path, `${orders.keyPem}${orders.pem}${middle.pem}${root.pem}`.replaceAll("\n", "\r\n"));
    const ticket = await certificateTicket({ certificate: path, key: path })(PEER.id);
    accepts(ticket);
    equal(decodeProof(ticket.data).intermediates.length, 1);
  });
});

describe("a path is found", async () => {
  const expired = { notAfterMs: Date.now() - HOUR };
  const next = await Certificate.root("next");
  const byNext = certificateValidator({ roots: next.pem });
  const cross = await next.authority("middle", { keyOf: middle });
  const stale = await root.authority("middle", { keyOf: middle, ...expired });
  const bundled = (...chain: Certificate[]): Promise<Ticket> => {
    const files = orders.writeTo(folder);
    writeFileSync(files.certificate, chain.map(({ pem }) => pem).join(""));
    return certificateTicket(files)(PEER.id);
  };
  const sent = ({ data }: Ticket) => decodeProof(data).intermediates.map((der) => Uint8Array.from(der));

  it("to either root of a cross-signed intermediate, in any order and among duplicates and unrelated certificates", async () => {
    const unrelated = await next.authority("middle");
    const ticket = await bundled(root, middle, unrelated, middle, next, orders, cross, middle);
    for (const by of [validator, byNext]) accepts(ticket, by);
    deepEqual(sent(ticket), [middle.der, cross.der]);
  });

  it("past an expired copy, which is sent last so that older versions find the valid one", async () => {
    const old = await middle.leaf("orders", { keyOf: orders, ...expired });
    const ticket = await bundled(old, stale, orders, middle);
    accepts(ticket);
    deepEqual(sent(ticket), [middle.der, stale.der]);
    accepts(shown(orders, { chain: [orders, stale, middle] }));
    refuses(await bundled(orders, stale, cross), /an issuer of its certificate has expired/);
  });

  it("that outlives a spare certificate", async () => {
    const brief = await root.authority("middle", { keyOf: middle, notAfterMs: Date.now() + HOUR / 60 });
    ok(Number(validator.validate(await bundled(orders, brief, middle), PEER)) > Date.now() + HOUR / 2);
  });

  it("through roots that sign each other, but not to a root outside the loop", async () => {
    const loop = [await next.authority("root", { keyOf: root }), await root.authority("next", { keyOf: next })];
    const ticket = await bundled(orders, ...loop, middle);
    accepts(ticket, byNext);
    refuses(ticket, /not from a trusted CA/, certificateValidator({ roots: (await Certificate.root("root")).pem }));
  });

  it("only within the constraints of an intermediate that is the anchor", async () => {
    const below = shown(await (await middle.authority("below")).leaf("orders"));
    const constraints = new x509.Extension("2.5.29.30", true, Uint8Array.of(0x30, 0));
    const anchors: readonly [Certificate, RegExp][] = [
      [await root.authority("middle", { keyOf: middle, pathLength: 0 }), /path length/],
      [await root.authority("middle", { keyOf: middle, extensions: [constraints] }), /name constraints/],
      [await root.leaf("middle", { keyOf: middle }), /not allowed to issue/],
      [stale, /has expired/],
    ];
    for (const [{ pem }, reason] of anchors) refuses(below, reason, certificateValidator({ roots: pem + next.pem }));
  });

  it("or the ticket stays undecided, if a spare path fails while a file of roots is missing", () => {
    const partial = certificateValidator({ roots: [root.pem, join(folder, "missing.crt")] });
    throws(() => partial.validate(shown(orders, { chain: [orders, stale, cross] }), PEER), isUndecided(/ENOENT/));
  });
});

describe("a certificate is refused", () => {
  it("when another peer has copied the ticket", () => {
    throws(() => validator.validate(shown(orders), OTHER_PEER), isRefusal(/is for another peer/));
  });

  it("when its signature was moved to a later end, or to another certificate of the same key", async () => {
    const proof = decodeProof(shown(orders).data);
    const admin = await middle.leaf("admin", { keyOf: orders });
    for (const change of [{ untilMs: proof.untilMs + 1 }, { leaf: admin.der }, { signature: new Uint8Array(3) }]) {
      refuses({ class: CERTIFICATE_CLASS, data: encodeProof({ ...proof, ...change }) }, /is for another peer/);
    }
  });

  it("of a foreign CA, also one with our CA's name that comes along", async () => {
    const foreign = await Certificate.root("root");
    const leaf = await foreign.leaf("orders");
    for (const chain of [[leaf], [leaf, foreign], [leaf, middle], [leaf, root]]) {
      refuses(shown(leaf, { chain }), /not from a trusted CA/);
    }
  });

  it("without its intermediate", () => refuses(shown(orders, { chain: [orders] }), /lacks an intermediate/));

  it("when a leaf issued it", async () => {
    const { keyCertSign, digitalSignature } = x509.KeyUsageFlags;
    for (const issuer of [orders, await middle.leaf("eager", { usage: keyCertSign | digitalSignature })]) {
      refuses(shown(await issuer.leaf("admin")), /an issuer of its certificate is not allowed to issue certificates/);
    }
  });

  it("when its chain is longer than a CA or the root allows", async () => {
    const last = await root.authority("last", { pathLength: 0 });
    accepts(shown(await last.leaf("orders")));
    refuses(shown(await (await last.authority("below")).leaf("orders")), /exceeds a CA's path length limit/);
    const flat = await Certificate.root("root", { keyOf: root, pathLength: 0 });
    refuses(shown(orders), /exceeds a CA's path length limit/, certificateValidator({ roots: flat.pem }));
  });

  it("with another name, a part of the name, a wildcard, or the name in the wrong field", async () => {
    const names = ["spiffe://shop/order", "spiffe://shop/ORDERS", "shop.example", "*.shop.example", "orders"];
    refuses(shown(orders), /matches none of the allowed `names`/, certificateValidator({ roots: root.pem, names }));
    const alternatives = new x509.SubjectAlternativeNameExtension([
      { type: "dns", value: "spiffe://shop/admin" },
      { type: "dns", value: "*.shop.example" },
      { type: "url", value: "spiffe://shop/x, URI:spiffe://shop/admin" },
    ]);
    const sly = await root.leaf("sly", { names: [], extensions: [alternatives] });
    refuses(
      shown(sly),
      /matches none of the allowed `names`/,
      certificateValidator({ roots: root.pem, names: ["spiffe://shop/admin", "a.shop.example"] }),
    );
  });

  const problems: readonly [string, CertificateInit, RegExp][] = [
    ["has expired", { notAfterMs: Date.now() - HOUR }, /has expired/],
    ["is not valid yet", { notBeforeMs: Date.now() + HOUR }, /not valid yet/],
    ["has a short RSA key", { keyKind: "RSA-1024" }, /weak or unsupported key/],
    [
      "has another key usage",
      { usage: x509.KeyUsageFlags.keyEncipherment },
      /digitalSignature|is not allowed to issue/,
    ],
    [
      "is for signing code",
      { extensions: [new x509.ExtendedKeyUsageExtension(["1.3.6.1.5.5.7.3.3"])] },
      /not valid for TLS client or server/,
    ],
    [
      "has name constraints",
      { extensions: [new x509.Extension("2.5.29.30", false, Uint8Array.of(0x30, 0))] },
      /name constraints/,
    ],
    [
      "has an unknown critical extension",
      { extensions: [new x509.Extension("1.2.3.4", true, Uint8Array.of(5, 0))] },
      /extension 1\.2\.3\.4/,
    ],
    ["has an extension twice", { extensions: [new x509.BasicConstraintsExtension(true)] }, /cannot be read/],
  ];
  for (const [what, init, reason] of problems) {
    it(`when it or its intermediate ${what}`, async () => {
      refuses(shown(await middle.leaf("orders", init)), reason);
      refuses(shown(await (await root.authority("flawed", init)).leaf("orders")), reason);
    });
  }

  it("when it is signed with SHA-1", async () => {
    const old = await root.authority("old", { keyKind: "P-256 with SHA-1" });
    refuses(shown(await old.leaf("orders")), /weak algorithm/);
  });

  it("when its ticket has expired", () => {
    refuses(shown(orders, { untilMs: Date.now() - TOLERANCE }), /ticket has expired/);
  });

  it("when it is forged around the PEM of a real one, which `X509Certificate` would read in its place", async () => {
    const inner = new x509.Extension("1.2.3.4", false, Buffer.from(`\n${orders.pem}`));
    const forged = await (await Certificate.root("middle")).leaf("admin", { keyOf: orders, extensions: [inner] });
    equal(new X509Certificate(forged.der).subject, "CN=orders");
    refuses(shown(forged, { chain: [forged, middle] }), /not from a trusted CA/);
  });

  it("when any bit of the ticket is flipped, or its end is cut off", () => {
    const { data } = shown(orders);
    for (let at = 0; at < data.length; at++) {
      refuses({ class: CERTIFICATE_CLASS, data: data.with(at, (data[at] ?? 0) ^ (1 << (at % 8))) }, /certificate/);
      refuses({ class: CERTIFICATE_CLASS, data: data.subarray(0, at) }, /cannot be read/);
    }
  });
});

describe("a file of roots", () => {
  const path = join(folder, "ca.crt");

  it("counts as it is at each check, so a CA can be replaced", async () => {
    const next = await Certificate.root("next");
    const [former, renewed] = [shown(orders), shown(await next.leaf("orders"))];
    const fromFile = certificateValidator({ roots: path });
    writeFileSync(path, root.pem);
    refuses(renewed, /not from a trusted CA/, fromFile);
    writeFileSync(path, root.pem + next.pem);
    for (const ticket of [former, renewed]) accepts(ticket, fromFile);
    writeFileSync(path, next.pem);
    refuses(former, /not from a trusted CA/, fromFile);
  });

  it("leaves tickets undecided while it is missing, empty or half written", async () => {
    const fromFile = certificateValidator({ roots: path });
    const cases = [
      [() => rmSync(path, { force: true }), /ca\.crt cannot be read \(ENOENT\)/],
      [() => writeFileSync(path, ""), /ca\.crt contains no PEM certificate/],
      [() => writeFileSync(path, middle.pem + root.pem.slice(0, 200)), /damaged/],
      [() => writeFileSync(path, orders.pem), /no usable root/],
    ] as const;
    for (const [damage, reason] of cases) {
      damage();
      throws(() => fromFile.validate(shown(orders), PEER), isUndecided(reason));
      await rejects(async () => fromFile.prepare?.(), isUndecided(reason));
      accepts(shown(orders), certificateValidator({ roots: [path, root.pem] }));
    }
    await rejects(async () => certificateValidator({ roots: folder }).prepare?.(), isUndecided(/not a regular file/));
    writeFileSync(path, root.pem);
    await fromFile.prepare?.();
  });
});

describe("certificateTicket", () => {
  it("fault 19: reads its files again, and reports when only one of them is renewed", async () => {
    const files = orders.writeTo(folder);
    const issue = certificateTicket(files);
    await issue(PEER.id);
    const renewed = await root.leaf("orders", { keyKind: "Ed25519" });
    writeFileSync(files.certificate, renewed.pem);
    await rejects(issue(PEER.id), isRefusal(/the key does not match the first certificate in .*tls\.crt/));
    writeFileSync(files.key, renewed.keyPem);
    deepEqual(Uint8Array.from(decodeProof((await issue(PEER.id)).data).leaf), renewed.der);
  });

  it("says what is wrong with its files", async () => {
    await rejects(
      ticketOf(await root.leaf("old", { notAfterMs: Date.now() - 1_000 })),
      isRefusal(/tls\.crt has expired; renew it/),
    );
    await rejects(ticketOf(await root.leaf("early", { notBeforeMs: Date.now() + HOUR })), isRefusal(/not valid yet/));
    let deep = root;
    for (let depth = 0; depth < 5; depth++) deep = await deep.authority(`level ${depth}`);
    await rejects(ticketOf(await deep.leaf("orders")), isRefusal(/too long/));
    const { certificate, key } = orders.writeTo(folder);
    await rejects(certificateTicket({ certificate: key, key })(PEER.id), isRefusal(/contains no PEM certificate/));
    await rejects(
      certificateTicket({ certificate, key: certificate })(PEER.id),
      isRefusal(/no unencrypted PEM private key/),
    );
    const encoded = readFileSync(key, "base64");
    await rejects(
      certificateTicket({ certificate, key: encoded })(PEER.id),
      isUndecided(/^the `key` file cannot be read \(\w+\)$/),
    );
  });
});

it("wrong options throw at once", () => {
  const cases: readonly [() => unknown, RegExp][] = [
    [() => certificateValidator({} as never), /`roots` is missing/],
    [() => certificateValidator({ roots: [] }), /`roots` must not be an empty list/],
    [
      () => certificateValidator({ roots: orders.pem }),
      /no usable root: its first certificate is not allowed to issue/,
    ],
    [() => certificateValidator({ roots: root.keyPem }), /^`roots` contains no PEM certificate, or a damaged one/],
    [() => certificateValidator({ roots: root.pem, names: [] }), /`names` must not be an empty list/],
    [() => certificateValidator({ roots: root.pem, name: "a" } as never), /did you mean `names`/],
    [() => certificateTicket({ certificate: "a", key: root.keyPem }), /^`key` must be a file path, got PEM content/],
    [() => certificateTicket({ cert: "a", key: "b" } as never), /use `certificate`/],
    [() => certificateTicket({ key: "b" } as never), /`certificate` must be a non-empty string, got undefined/],
  ];
  for (const [call, message] of cases) throws(call, isBadOption(message));
});
