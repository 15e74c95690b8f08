// Makes certificates with Node alone. `test/system/tools/tickets.tools.ts` makes them with `openssl`.
import "reflect-metadata";
import { createPrivateKey, KeyObject, randomBytes, webcrypto } from "node:crypto";
import { renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";

// Imported only here, since it needs `reflect-metadata` when it loads.
export const x509 = await import("@peculiar/x509");

const DAY_MS = 86_400_000;
const RSA = { modulusLength: 2_048, publicExponent: Uint8Array.of(1, 0, 1), hash: "SHA-256" };
const ALGORITHMS = {
  "P-256": { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" },
  "P-384": { name: "ECDSA", namedCurve: "P-384", hash: "SHA-384" },
  "P-521": { name: "ECDSA", namedCurve: "P-521", hash: "SHA-512" },
  "P-256 with SHA-1": { name: "ECDSA", namedCurve: "P-256", hash: "SHA-1" },
  Ed25519: { name: "Ed25519" },
  RSA: { name: "RSASSA-PKCS1-v1_5", ...RSA },
  "RSA-1024": { name: "RSASSA-PKCS1-v1_5", ...RSA, modulusLength: 1_024 },
};
export type KeyKind = keyof typeof ALGORITHMS;

export interface CertificateInit {
  readonly keyKind?: KeyKind;
  /** Takes the key of another certificate. */
  readonly keyOf?: Certificate;
  /** Default: a day before now, and a day after. */
  readonly notBeforeMs?: number;
  readonly notAfterMs?: number;
  readonly pathLength?: number;
  /** Default: `keyCertSign` for a CA, and `digitalSignature` for a leaf. */
  readonly usage?: number;
  /** URIs, IPv4 addresses and DNS names. */
  readonly names?: readonly string[];
  readonly extensions?: readonly InstanceType<typeof x509.Extension>[];
}

/** A certificate with its key. Any of them issues others, also one that may not. */
export class Certificate {
  private constructor(
    readonly name: string,
    readonly pem: string,
    readonly der: Uint8Array,
    readonly issuer: Certificate | undefined,
    private readonly keys: webcrypto.CryptoKeyPair,
    private readonly keyKind: KeyKind,
  ) {}

  static root(name: string, init: CertificateInit = {}): Promise<Certificate> {
    return Certificate.#make(name, undefined, true, init);
  }

  authority(name: string, init: CertificateInit = {}): Promise<Certificate> {
    return Certificate.#make(name, this, true, init);
  }

  leaf(name: string, init: CertificateInit = {}): Promise<Certificate> {
    return Certificate.#make(name, this, false, { names: [`spiffe://shop/${name}`], ...init });
  }

  get keyPem(): string {
    return `${KeyObject.from(this.keys.privateKey).export({ type: "pkcs8", format: "pem" })}`;
  }

  get key(): KeyObject {
    return createPrivateKey(this.keyPem);
  }

  /** This certificate, then all above it but the root. */
  get chain(): readonly Certificate[] {
    return this.issuer?.issuer === undefined ? [this] : [this, ...this.issuer.chain];
  }

  /** Replaces `tls.crt` and `tls.key` in a folder, each in one step. */
  writeTo(folder: string): { certificate: string; key: string } {
    const files = { certificate: join(folder, "tls.crt"), key: join(folder, "tls.key") };
    replaceFile(files.certificate, this.chain.map(({ pem }) => pem).join(""));
    replaceFile(files.key, this.keyPem);
    return files;
  }

  static async #make(
    name: string,
    issuer: Certificate | undefined,
    isCa: boolean,
    init: CertificateInit,
  ): Promise<Certificate> {
    const { keyKind = init.keyOf?.keyKind ?? "P-256", names = [], extensions = [] } = init;
    const { keyCertSign, digitalSignature } = x509.KeyUsageFlags;
    const generate = () => webcrypto.subtle.generateKey(ALGORITHMS[keyKind], true, ["sign", "verify"]);
    const keys = init.keyOf?.keys ?? ((await generate()) as webcrypto.CryptoKeyPair);
    const alternatives = names.map((value) => ({ value, type: typeOfName(value) }));
    const certificate = await x509.X509CertificateGenerator.create({
      serialNumber: `01${randomBytes(8).toString("hex")}`,
      subject: `CN=${name}`,
      issuer: `CN=${issuer?.name ?? name}`,
      notBefore: new Date(init.notBeforeMs ?? Date.now() - DAY_MS),
      notAfter: new Date(init.notAfterMs ?? Date.now() + DAY_MS),
      publicKey: keys.publicKey,
      signingKey: (issuer?.keys ?? keys).privateKey,
      signingAlgorithm: ALGORITHMS[issuer?.keyKind ?? keyKind],
      extensions: [
        new x509.BasicConstraintsExtension(isCa, init.pathLength, true),
        new x509.KeyUsagesExtension(init.usage ?? (isCa ? keyCertSign : digitalSignature), true),
        ...(names.length > 0 ? [new x509.SubjectAlternativeNameExtension(alternatives)] : []),
        ...extensions,
      ],
    });
    return new Certificate(
      name,
      `${certificate.toString("pem")}\n`,
      new Uint8Array(certificate.rawData),
      issuer,
      keys,
      keyKind,
    );
  }
}

/** Writes a file so that no reader sees a part of it. */
export function replaceFile(path: string, text: string): void {
  writeFileSync(`${path}.new`, text);
  renameSync(`${path}.new`, path);
}

function typeOfName(name: string): "url" | "ip" | "dns" {
  if (name.includes("://")) return "url";
  return /^[\d.]+$/.test(name) ? "ip" : "dns";
}
