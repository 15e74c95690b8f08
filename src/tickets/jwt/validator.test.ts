import { deepEqual, equal, ok, rejects, throws } from "node:assert/strict";
import { createHmac, generateKeyPairSync, type KeyObject, randomBytes, sign } from "node:crypto";
import { readFileSync } from "node:fs";
import { describe, it } from "node:test";
import { inspect } from "node:util";
import { generateKeyPair, jwtVerify, SignJWT } from "jose";
import { isBadOption, isRefusal, isUndecided, OTHER_PEER, PEER } from "../../../test/support/access/verdicts.ts";
import type { Ticket } from "../../discovery/index.ts";
import { signWith } from "./algorithms.ts";
import { audienceOf, issueJwt, JWT_CLASS, jwtTicket, jwtValidator, jwtValidatorWith } from "./index.ts";
import { isSignedByOneOf } from "./key-set.ts";
import { checkSigningKey, checkVerifyingKeys } from "./keys.ts";
import { decodeJws } from "./token.ts";

type Rule = Partial<Exclude<Parameters<typeof jwtValidator>[0], readonly unknown[]>>;

const ISSUER = "https://issuer.shop.example";
const HOUR = 3_600_000;
const NOW_SECONDS = Math.floor(Date.now() / 1_000);
const SECRET = randomBytes(32);
const RSA = generateKeyPairSync("rsa", { modulusLength: 2_048 });
const P256 = generateKeyPairSync("ec", { namedCurve: "P-256" });
const P384 = generateKeyPairSync("ec", { namedCurve: "P-384" });
const P521 = generateKeyPairSync("ec", { namedCurve: "P-521" });
const ED25519 = generateKeyPairSync("ed25519");
const VALID = { sub: PEER.id, exp: NOW_SECONDS + 3_600 };

const pem = (key: KeyObject): string =>
  `${key.export({ type: key.type === "private" ? "pkcs8" : "spki", format: "pem" })}`;
const jwk = (key: KeyObject, more: object = {}): object => ({ ...key.export({ format: "jwk" }), ...more });
const textOf = (ticket: Ticket): string => Buffer.from(ticket.data).toString();
const raw = (token: string): Ticket => ({ class: JWT_CLASS, data: Buffer.from(token) });

/** A token with any header and claims, and a right HMAC. */
function forged(claims: unknown, header: unknown = { alg: "HS256" }, secret: string | Buffer = SECRET): Ticket {
  const signed = [header, claims].map((part) => Buffer.from(JSON.stringify(part)).toString("base64url")).join(".");
  return raw(`${signed}.${createHmac("sha256", secret).update(signed).digest("base64url")}`);
}

function endOf(ticket: Ticket, rule: Rule = {}): number {
  const end = jwtValidator({ keys: SECRET, ...rule } as never).validate(ticket, PEER);
  ok(end instanceof Date);
  return end.getTime();
}

function refuses(ticket: Ticket, reason: RegExp, rule: Rule = {}): void {
  throws(() => endOf(ticket, rule), isRefusal(reason));
}

describe("known answers", () => {
  type Vector = { source: string; key: { k?: string; d?: string }; jws: string };
  const vectors: Vector[] = JSON.parse(
    readFileSync(new URL("../../../test/compat/vectors/jws.json", import.meta.url), "utf8"),
  );
  for (const { source, key, jws } of vectors) {
    it(source, () => {
      const given = key.k === undefined ? key : Buffer.from(key.k, "base64url");
      const [keys, decoded] = [checkVerifyingKeys(given), decodeJws(Buffer.from(jws))];
      ok(isSignedByOneOf(keys, decoded));
      ok(!isSignedByOneOf(keys, { ...decoded, signed: decoded.signed.subarray(1) }));
      if ((key.k ?? key.d) !== undefined)
        deepEqual(signWith(checkSigningKey(given), decoded.signed), decoded.signature);
    });
  }
});

it("accepts ES256K only from a secp256k1 key, and no other algorithm from such a key", () => {
  const pair = generateKeyPairSync("ec", { namedCurve: "secp256k1" });
  const signed = (alg: string, key: KeyObject): Ticket => {
    const text = textOf(forged(VALID, { alg })).replace(/\.[^.]+$/, "");
    return raw(
      `${text}.${sign("sha256", Buffer.from(text), { key, dsaEncoding: "ieee-p1363" }).toString("base64url")}`,
    );
  };
  for (const keys of [pem(pair.publicKey), jwk(pair.publicKey, { alg: "ES256K" })]) {
    endOf(signed("ES256K", pair.privateKey), { keys });
    refuses(signed("ES256", pair.privateKey), /^its token/, { keys });
  }
  refuses(signed("ES256K", P256.privateKey), /^its token/, { keys: P256.publicKey });
  deepEqual(checkSigningKey(pair.privateKey).algorithms, ["ES256K"]);
});

it("`maxLifetimeMs` limits the time that a token has left, and allows for clock skew", () => {
  endOf(forged({ ...VALID, iat: 0, exp: VALID.exp + 20 }), { maxLifetimeMs: HOUR });
  refuses(forged(VALID), /longer than `maxLifetimeMs`/, { maxLifetimeMs: HOUR / 2 });
  throws(() => jwtValidator({ keys: SECRET, maxLifetimeMs: 0 }), { code: "bad-option" });
});

describe("jose", () => {
  const secret = randomBytes(64);
  const shared = { privateKey: secret, publicKey: secret };
  const pairs = {
    ...{ HS256: shared, HS384: shared, HS512: shared, EdDSA: ED25519, Ed25519: ED25519 },
    ...{
      RS256: RSA,
      RS384: RSA,
      RS512: RSA,
      PS256: RSA,
      PS384: RSA,
      PS512: RSA,
      ES256: P256,
      ES384: P384,
      ES512: P521,
    },
  };
  for (const [alg, { privateKey, publicKey }] of Object.entries(pairs)) {
    it(`signs with ${alg} what we accept, and no flipped bit of it`, async () => {
      const token = await new SignJWT(VALID).setProtectedHeader({ alg }).sign(privateKey);
      const validator = jwtValidator({ keys: publicKey });
      deepEqual(validator.validate(jwtTicket(token), PEER), new Date(VALID.exp * 1_000 + 30_000));
      const { data } = raw(token);
      // The longer hashes share all code but one table row with the others, so a sample is enough.
      const step = /^(.S512|[HRP]S384)$/.test(alg) ? 23 : 1;
      for (const [at, byte] of [...data.entries()].filter(([index]) => index % step === 0)) {
        const damaged = { class: JWT_CLASS, data: data.with(at, byte ^ (1 << (at % 8))) };
        throws(() => validator.validate(damaged, PEER), isRefusal(/^its token/));
      }
    });

    it(`accepts what we sign with ${alg}`, async () => {
      const key = Buffer.isBuffer(privateKey) ? privateKey : jwk(privateKey, { alg, kid: "one" });
      const ticket = issueJwt({
        key,
        algorithm: /^HS(384|512)$/.test(alg) ? alg : undefined,
        peer: PEER.id,
        expiresInMs: HOUR,
        issuer: "us",
        audience: "shop",
        claims: { role: "reader" },
      });
      const expected = { algorithms: [alg], issuer: "us", audience: "shop", subject: PEER.id, maxTokenAge: "1h" };
      const { payload, protectedHeader } = await jwtVerify(ticket.data, publicKey, expected);
      deepEqual([payload["role"], Number(payload.exp) * 1_000], ["reader", Number(ticket.expires)]);
      equal(protectedHeader.kid, alg.startsWith("HS") ? undefined : "one");
    });
  }

  it("makes keys that we take as they are", async () => {
    const { privateKey, publicKey } = await generateKeyPair("ES256");
    endOf(issueJwt({ key: privateKey, peer: PEER.id, expiresInMs: HOUR }), { keys: publicKey });
  });
});

describe("a token is accepted", () => {
  const ticket = issueJwt({ key: pem(P256.privateKey), peer: PEER.id, expiresInMs: HOUR });

  it("with keys in every form", () => {
    const set = { keys: [{ kty: "unknown" }, jwk(RSA.publicKey), jwk(P256.publicKey, { kid: "b" })] };
    const both = pem(RSA.publicKey) + pem(P256.publicKey);
    for (const keys of [
      both,
      pem(P256.privateKey),
      jwk(P256.publicKey),
      set,
      JSON.stringify(set),
      [SECRET, P256.publicKey],
    ]) {
      endOf(ticket, { keys });
    }
  });

  it("by its audience, where the subject is an account", () => {
    const account = issueJwt({ key: SECRET, peer: PEER.id, expiresInMs: HOUR, subject: "orders", issuer: "us" });
    endOf(account, { subject: "orders", issuer: "us" });
    throws(() => jwtValidator({ keys: SECRET }).validate(account, OTHER_PEER), isRefusal(/is for another peer/));
    equal(jwtValidator({ keys: SECRET }).describe?.(account), "a token for orders from us");
    equal(jwtValidator({ keys: SECRET }).describe?.(ticket), "a token");
  });

  it("with more claims than the rule names, at any depth", () => {
    const shown = forged({ ...VALID, aud: ["a", "b"], pod: { namespace: "shop", name: "x" }, groups: ["a", "b"] });
    endOf(shown, { audience: ["b", "c"], claims: { pod: { namespace: "shop" }, groups: ["b"] } });
  });

  it("within the tolerance, until the earlier of its end and its greatest age", () => {
    const late = forged({ ...VALID, exp: NOW_SECONDS - 1_000, nbf: NOW_SECONDS + 1_000 });
    equal(endOf(late, { clockToleranceMs: HOUR }), (NOW_SECONDS - 1_000) * 1_000 + HOUR);
    const aging = forged({ ...VALID, iat: NOW_SECONDS });
    equal(endOf(aging, { maxAgeMs: HOUR / 2, clockToleranceMs: 0 }), NOW_SECONDS * 1_000 + HOUR / 2);
    ok(endOf(forged({ ...VALID, exp: 1e300 })) > Date.now());
  });
});

describe("a token is refused", () => {
  const cases: readonly [string, object, RegExp, Rule?][] = [
    ["that was copied", { sub: OTHER_PEER.id }, /is for another peer/],
    [
      "that was copied, and names its peer by the audience",
      { sub: "orders", aud: audienceOf(OTHER_PEER.id) },
      /is for another peer/,
    ],
    ["that names no peer", { sub: "orders", aud: "https://kubernetes.default.svc" }, /is not bound to a peer/],
    ["for another audience", { aud: "billing" }, /different audience/, { audience: "shop" }],
    ["without the audience", {}, /different audience/, { audience: "shop" }],
    ["for an audience, where the rule names none", { aud: "billing" }, /different audience/],
    ["of another issuer", { iss: "them" }, /different issuer/, { issuer: "us" }],
    ["with another subject", {}, /different subject/, { subject: "orders" }],
    ["with another claim", { pod: { namespace: "other" } }, /`pod` claim/, { claims: { pod: { namespace: "shop" } } }],
    ["with a claim of another type", { level: "1" }, /`level` claim/, { claims: { level: 1 } }],
    ["without an item of a list", { groups: ["a"] }, /`groups` claim/, { claims: { groups: ["a", "b"] } }],
    ["without a claim that every object inherits", {}, /`__proto__` claim/, { claims: JSON.parse('{"__proto__":{}}') }],
    ["that has expired", { exp: NOW_SECONDS - 31 }, /has expired/],
    ["without an end", { exp: undefined }, /no `exp`/],
    ["whose end is a text", { exp: "9999999999" }, /`exp` is not a number/],
    ["that is not valid yet", { nbf: NOW_SECONDS + 1_000 }, /not valid yet/],
    ["that is too old", { iat: NOW_SECONDS - 100 }, /older than/, { maxAgeMs: 60_000 }],
    ["that hides its age", {}, /no `iat`/, { maxAgeMs: 60_000 }],
    ["that is issued in the future", { iat: NOW_SECONDS + 1_000 }, /not valid yet/, { maxAgeMs: 60_000 }],
    ["that is too large", { more: "x".repeat(8_192) }, /too large/],
  ];
  for (const [name, claims, reason, rule] of cases)
    it(name, () => refuses(forged({ ...VALID, ...claims }), reason, rule));

  it("with `alg: none`, with or without a signature", () => {
    const none = forged(VALID, { alg: "none" });
    for (const ticket of [none, raw(textOf(none).replace(/[^.]+$/, ""))]) refuses(ticket, /is not signed$/);
    for (const alg of ["None", "ES384K", "toString"]) refuses(forged(VALID, { alg }), /unsupported algorithm/);
  });

  it("with an HMAC whose secret is the public key", async () => {
    const keys = pem(RSA.publicKey);
    for (const alg of ["HS256", "HS384", "HS512"]) {
      const token = await new SignJWT(VALID).setProtectedHeader({ alg }).sign(Buffer.from(keys));
      refuses(raw(token), /signed with HS\d+, but no trusted key uses that algorithm/, { keys });
    }
  });

  it("with another algorithm than its key names", async () => {
    const token = await new SignJWT(VALID).setProtectedHeader({ alg: "PS256" }).sign(RSA.privateKey);
    refuses(raw(token), /signed with PS256/, { keys: jwk(RSA.publicKey, { alg: "RS256" }) });
  });

  it("of a foreign key, also one that its header brings", async () => {
    const { privateKey, publicKey } = generateKeyPairSync("ed25519");
    const token = await new SignJWT(VALID).setProtectedHeader({ alg: "EdDSA", jwk: jwk(publicKey) }).sign(privateKey);
    refuses(raw(token), /not signed by a trusted key/, { keys: ED25519.publicKey });
    refuses(forged(VALID, undefined, randomBytes(32)), /not signed by a trusted key/);
  });

  it("with critical headers", () => refuses(forged(VALID, { alg: "HS256", crit: ["exp"], exp: 1 }), /critical/));

  it("that is no JWT", () => {
    const token = textOf(forged(VALID));
    for (const text of ["", "..", `${token}.`, `${token}=`, ` ${token}`]) refuses(raw(text), /not a JWT/);
    for (const ticket of [forged([]), forged(VALID, null), forged(VALID, { alg: "HS256", kid: 1 })])
      refuses(ticket, /not a JWT/);
  });
});

describe("a key that cannot be used is named in the rejection", () => {
  const signed = (key: KeyObject, kid?: string): Ticket =>
    issueJwt({ key: jwk(key, { kid }), peer: PEER.id, expiresInMs: HOUR, issuer: ISSUER });
  const published = async (keys: readonly object[], ticket: Ticket): Promise<unknown> =>
    jwtValidatorWith({ issuer: ISSUER, claims: {} }, async () => ({ issuer: ISSUER, jwks_uri: ISSUER, keys })).validate(
      ticket,
      PEER,
    );
  const other = jwk(ED25519.publicKey, { kid: "other" });

  for (const [key, reason] of [
    [jwk(P256.publicKey, { use: "enc" }), /has a `use` other than `sig`/],
    [jwk(P256.publicKey, { key_ops: ["sign"] }), /lacks `verify`/],
    [jwk(P256.publicKey, { alg: "ES512" }), /has an `alg` other than ES256/],
    [jwk(P256.publicKey, { y: undefined }), /is damaged/],
    [{ kty: "oct", k: SECRET.toString("base64url") }, /is a shared secret/],
  ] as const) {
    it(`if it ${reason.source}`, async () => {
      const keys = [other, { ...key, kid: "k" }];
      for (const kid of ["k", undefined]) {
        refuses(signed(P256.privateKey, kid), reason, { keys: { keys } });
        await rejects(published(keys, signed(P256.privateKey, kid)), isRefusal(reason));
      }
    });
  }

  it("if it is beyond a limit, while the 65th key works", async () => {
    const [key, ticket] = [jwk(P256.publicKey, { kid: "k" }), signed(P256.privateKey, "k")];
    ok(await published([...Array(64).fill(other), key], ticket));
    await rejects(published([other, ...Array(1_023).fill({}), key], ticket), isRefusal(/after the first 1024/));
    const unnamed = issueJwt({ key: SECRET, peer: PEER.id, expiresInMs: HOUR });
    refuses(unnamed, /more than 256 keys/, { keys: [...Array(256).fill(randomBytes(32)), SECRET] });
  });

  it("if it is too short for the algorithm", async () => {
    const token = await new SignJWT(VALID).setProtectedHeader({ alg: "HS512" }).sign(SECRET);
    refuses(raw(token), /needs a secret of at least 64 bytes/);
  });
});

describe("with several issuers", () => {
  const from = (issuer: string | undefined, { privateKey }: typeof P256, subject = "orders"): Ticket =>
    issueJwt({ key: privateKey, peer: PEER.id, expiresInMs: HOUR, issuer, subject });

  it("each key and each condition applies only to its own issuer", () => {
    const validator = jwtValidator([
      { issuer: "a", keys: P256.publicKey, subject: "orders" },
      { issuer: "b", keys: ED25519.publicKey, subject: "billing" },
    ]);
    for (const ticket of [from("a", P256), from("b", ED25519, "billing")]) ok(validator.validate(ticket, PEER));
    for (const [ticket, reason] of [
      [from("a", ED25519), /no trusted key/],
      [from("b", ED25519), /different subject/],
      [from("c", P256), /different issuer/],
      [from(undefined, P256), /different issuer/],
    ] as const)
      throws(() => validator.validate(ticket, PEER), isRefusal(reason));
  });

  it("an outage of one does not lock out the peers of another", async () => {
    const down = () => Promise.reject(new Error("down"));
    const validator = jwtValidatorWith(
      [
        { issuer: ISSUER, claims: {} },
        { issuer: "b", keys: P256.publicKey },
      ],
      down,
    );
    await validator.prepare?.();
    ok(validator.validate(from("b", P256), PEER));
    await rejects(async () => validator.validate(from(ISSUER, P256), PEER), isUndecided(/cannot be fetched/));
    await rejects(
      async () => jwtValidatorWith([{ issuer: ISSUER, claims: {} }], down).prepare?.(),
      isUndecided(/cannot be fetched/),
    );
  });
});

it("wrong options throw at once, and quote no key and no token", () => {
  const issue = (more: object) => () => issueJwt({ key: SECRET, peer: PEER.id, expiresInMs: HOUR, ...more });
  const validate = (rule: object) => () => jwtValidator(rule as never);
  const [typed, podToken] = [
    "a typed secret of more than thirty-two letters",
    textOf(forged({ ...VALID, sub: "orders" })),
  ];
  const cases: readonly [() => unknown, RegExp][] = [
    [validate({}), /`keys` is missing/],
    [validate([]), /empty list/],
    [validate([{ keys: SECRET }]), /each rule in a list needs one/],
    [validate([{ issuer: ISSUER, claims: {} }, { issuer: ISSUER }]), /in two rules/],
    ...[{}, { subject: undefined }, { audience: "shop" }, { keys: P256.publicKey }].flatMap((more) =>
      [{ issuer: ISSUER, ...more }, [{ issuer: ISSUER, ...more }]].map((rule): [() => unknown, RegExp] => [
        validate(rule),
        /any peer with a token from https:.*`claims: \{\}`/,
      ]),
    ),
    [validate({ issuer: ["a", "b"], keys: SECRET }), /one rule per issuer/],
    [issue({ key: RSA.privateKey, algorithm: "HS256" }), /must be RS256 or .* for this key, got HS256/],
    [validate({ keys: [] }), /empty list/],
    [validate({ keys: "" }), /got an empty string/],
    [validate({ keys: typed }), /or a shared secret as bytes/],
    [validate({ keys: randomBytes(31) }), /must have at least 32 random bytes/],
    [validate({ keys: Buffer.from(pem(RSA.publicKey)) }), /bytes of a key file/],
    [validate({ keys: Buffer.from(JSON.stringify(jwk(RSA.publicKey))) }), /bytes of a key file/],
    [validate({ keys: P256.publicKey.export({ type: "spki", format: "der" }) }), /bytes of a key file/],
    [validate({ keys: { kty: "oct", k: typed } }), /must be bytes if it is a shared secret/],
    [validate({ keys: { kty: "EC", crv: typed } }), /must be a public key/],
    [validate({ keys: jwk(RSA.publicKey, { use: "enc" }) }), /for signatures/],
    [validate({ keys: jwk(RSA.publicKey, { alg: "HS256" }) }), /for signatures/],
    [validate({ keys: generateKeyPairSync("rsa", { modulusLength: 1_024 }).publicKey }), /RSA of 2048/],
    [validate({ keys: SECRET, algorithm: "HS256" }), /the key determines the algorithm/],
    [validate({ keys: SECRET, audience: [] }), /empty list/],
    [
      validate({ keys: SECRET, claims: { pod: { namespace: undefined } } }),
      /`claims.pod.namespace` must be plain JSON/,
    ],
    [validate({ keys: SECRET, clockToleranceMs: -1 }), /milliseconds from 0/],
    ...[
      "us",
      "http://issuer.example",
      "http://127.0.0.1.example",
      "https://a:b@issuer.example",
      "https://issuer.example/?a",
    ].map((issuer): [() => unknown, RegExp] => [validate({ issuer }), /must be an https URL/]),
    [issue({ key: pem(RSA.publicKey) }), /private key/],
    [issue({ key: RSA.publicKey }), /private key/],
    [issue({ key: pem(RSA.privateKey) + pem(P256.privateKey) }), /several keys/],
    [issue({ peer: PEER.id.slice(0, 10) }), /full peer id/],
    [issue({ expiresInMs: undefined }), /`expiresInMs` must be a number/],
    [issue({ expiresInMs: Number.POSITIVE_INFINITY }), /`expiresInMs` must be a number/],
    [issue({ claims: { sub: "orders" } }), /use `subject`/],
    [issue({ claims: { more: "x".repeat(8_192) } }), /at most 8192/],
    [() => jwtTicket("<html>502</html>"), /not a JWT/],
    [() => jwtTicket(podToken), /is not bound to a peer/],
    [() => jwtTicket(textOf(forged({ sub: PEER.id }))), /no `exp`/],
  ];
  const isDiscreet = (cause: unknown): boolean =>
    [typed, podToken, "BEGIN"].every((text) => !inspect(cause).includes(text));
  for (const [call, message] of cases) throws(call, (cause) => isBadOption(message)(cause) && isDiscreet(cause));
});
