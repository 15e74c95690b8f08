// Validates tickets of one kind, and runs nodes that require them from each other.
import { createPrivateKey, createPublicKey, generateKeyPairSync, randomBytes, verify } from "node:crypto";
import { join } from "node:path";
import { importJWK, jwtVerify } from "jose";
import { built, medianOf } from "./measure.mjs";

const { Network } = await built("index.js");
const { certificateTicket, certificateValidator, issueJwt, jwtValidator } = await built("tickets.js");

const ISSUER = "https://issuer.shop.example";
const SUBJECT = "system:serviceaccount:shop:orders";
const PEERS = 64;
const NODE = { secret: "the secret of this bench", listen: "127.0.0.1:0", logger: false };
const RSA = ["rsa", { modulusLength: 2_048 }];
const PAIRS = {
  RS256: RSA,
  PS256: RSA,
  ES256: ["ec", { namedCurve: "P-256" }],
  ES384: ["ec", { namedCurve: "P-384" }],
  EdDSA: ["ed25519"],
};

/** Makes and checks tickets of one kind. `key` is a private JWK, which another process may have made. */
class Scheme {
  constructor({ kind, folder, key }) {
    if (kind === "certificate") {
      this.issue = certificateTicket({ certificate: join(folder, "tls.crt"), key: join(folder, "tls.key") });
      this.validator = certificateValidator({ roots: join(folder, "ca.crt"), names: "spiffe://shop/orders" });
      return;
    }
    this.key = kind === "HS256" ? randomBytes(32) : (key ?? newJwk(kind));
    this.publicKey = kind === "HS256" ? this.key : publicJwkOf(this.key);
    this.issue = (peer) => issueJwt({ key: this.key, peer, expiresInMs: 3_600_000, issuer: ISSUER, subject: SUBJECT });
    this.validator = jwtValidator({ keys: this.publicKey, issuer: ISSUER, subject: SUBJECT });
  }

  node(isRequired) {
    return Network.create(
      "bench",
      isRequired ? { ...NODE, tickets: this.issue, require: { ticket: this.validator } } : NODE,
    );
  }
}

function newJwk(alg) {
  return { ...generateKeyPairSync(...PAIRS[alg]).privateKey.export({ format: "jwk" }), alg };
}

function publicJwkOf(key) {
  return { ...createPublicKey(createPrivateKey({ key, format: "jwk" })).export({ format: "jwk" }), alg: key.alg };
}

/** Checks the tickets of many peers in turn. Neither side keeps a result, and both throw for a ticket that they refuse. */
export class Checks {
  #scheme;
  #shown = [];
  #next = 0;

  constructor(options) {
    this.#scheme = new Scheme(options);
  }

  async start() {
    for (let count = 0; count < PEERS; count++) {
      const peer = { id: randomBytes(32).toString("hex") };
      this.#shown.push({ peer, ticket: await this.#scheme.issue(peer.id) });
    }
  }

  ours(durationMs) {
    return this.#median(({ ticket, peer }) => this.#scheme.validator.validate(ticket, peer), durationMs);
  }

  async jose(durationMs) {
    const { publicKey } = this.#scheme;
    const key =
      publicKey instanceof Uint8Array
        ? await crypto.subtle.importKey("raw", publicKey, { name: "HMAC", hash: "SHA-256" }, false, ["verify"])
        : await importJWK(publicKey);
    const check = ({ ticket, peer }) =>
      jwtVerify(ticket.data, key, { issuer: ISSUER, subject: SUBJECT, audience: `mosaik:${peer.id}` });
    return this.#median(check, durationMs);
  }

  /** Verifies the signatures of a curve, and reads nothing of the tokens. */
  signature(durationMs) {
    const { publicKey } = this.#scheme;
    const key = { key: createPublicKey({ key: publicKey, format: "jwk" }), dsaEncoding: "ieee-p1363" };
    const hash = publicKey.alg === "EdDSA" ? null : publicKey.alg.replace("ES", "sha");
    return this.#median(({ ticket }) => {
      const token = Buffer.from(ticket.data);
      const end = token.lastIndexOf(".");
      if (!verify(hash, token.subarray(0, end), key, Buffer.from(token.toString("latin1", end + 1), "base64url")))
        throw new Error("a wrong signature");
    }, durationMs);
  }

  #median(check, durationMs) {
    return medianOf(() => check(this.#shown[this.#next++ % PEERS]), { durationMs });
  }
}

/** The node that the others dial. Each sample has a new one. */
export class Acceptor {
  #scheme;
  #network;
  #joined;

  constructor(options) {
    this.#scheme = new Scheme(options);
  }

  key() {
    return this.#scheme.key;
  }

  async open(isRequired) {
    this.#network = await this.#scheme.node(isRequired);
    this.#joined = countJoined(this.#network.discovery.events());
    return this.#network.status().addresses[0];
  }

  /** @returns the number of peers that have joined */
  async close() {
    await this.#network.close();
    return this.#joined;
  }
}

async function countJoined(events) {
  const ids = new Set();
  for await (const { type, peer } of events) if (type === "joined") ids.add(peer.id);
  return ids.size;
}

export class Diallers {
  #scheme;

  constructor(options) {
    this.#scheme = new Scheme(options);
  }

  /** Only the time from the dial until the node lists the acceptor counts. Its start, its ticket and its end do not. @returns links a second */
  async link(address, count, isRequired) {
    let tookMs = 0;
    for (let made = 0; made < count; made++) {
      const network = await this.#scheme.node(isRequired);
      const beganMs = performance.now();
      await Promise.all([network.discovery.dial(address), network.discovery.when.found()]);
      tookMs += performance.now() - beganMs;
      await network.close();
    }
    return (count / tookMs) * 1_000;
  }
}
