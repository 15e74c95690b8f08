import { generateKeyPairSync, type KeyObject } from "node:crypto";
import { type JWTPayload, SignJWT } from "jose";

/** The keys of a stand-in for an issuer. `jose` signs with them, so no token comes from the code that is tested. */
export class SigningKeys {
  readonly #algorithm: "RS256" | "ES256";
  /** The newest one signs. */
  #pairs: { readonly kid: string; readonly privateKey: KeyObject; readonly publicKey: KeyObject }[] = [];
  #count = 0;

  constructor(algorithm: "RS256" | "ES256") {
    this.#algorithm = algorithm;
    this.rotate();
  }

  get jwks(): { keys: object[] } {
    const alg = this.#algorithm;
    return {
      keys: this.#pairs.map(({ kid, publicKey }) => ({ ...publicKey.export({ format: "jwk" }), kid, alg, use: "sig" })),
    };
  }

  /** Adds a key, which signs from now on. */
  rotate(): void {
    const pair =
      this.#algorithm === "RS256"
        ? generateKeyPairSync("rsa", { modulusLength: 2_048 })
        : generateKeyPairSync("ec", { namedCurve: "P-256" });
    this.#pairs.unshift({ kid: `key-${++this.#count}`, ...pair });
  }

  withdrawOlder(): void {
    this.#pairs = this.#pairs.slice(0, 1);
  }

  sign(claims: JWTPayload): Promise<string> {
    const [newest] = this.#pairs;
    if (newest === undefined) throw new Error("no key");
    return new SignJWT(claims).setProtectedHeader({ alg: this.#algorithm, kid: newest.kid }).sign(newest.privateKey);
  }
}
