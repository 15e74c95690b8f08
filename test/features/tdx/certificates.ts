// Writes the certificates and revocation lists of a generated platform.
import { generateKeyPairSync, type KeyObject, sign } from "node:crypto";

export interface Party {
  readonly name: string;
  readonly serial: number;
  readonly key: KeyObject;
  readonly der: Buffer;
  readonly pem: string;
}

export interface Period {
  readonly fromMs: number;
  readonly untilMs: number;
}

export function der(tag: number, ...parts: readonly Uint8Array[]): Buffer {
  const content = Buffer.concat(parts);
  const { length } = content;
  const header = length < 0x80 ? [length] : length < 0x100 ? [0x81, length] : [0x82, length >> 8, length & 0xff];
  return Buffer.concat([Buffer.of(tag, ...header), content]);
}

export const sequence = (...parts: readonly Uint8Array[]): Buffer => der(0x30, ...parts);
export const integer = (value: number): Buffer =>
  der(2, value < 0x80 ? Buffer.of(value) : Buffer.of(value >> 8, value));

export function objectId(dotted: string): Buffer {
  const [first = 0, second = 0, ...rest] = dotted.split(".").map(Number);
  const arcs = [first * 40 + second, ...rest].map((arc) => {
    const bytes = [arc & 0x7f];
    for (let high = arc >> 7; high > 0; high >>= 7) bytes.unshift(0x80 | (high & 0x7f));
    return Buffer.from(bytes);
  });
  return der(6, ...arcs);
}

export const extension = (id: string, value: Uint8Array): Buffer => sequence(objectId(id), der(4, value));
export const newKey = (): { privateKey: KeyObject; publicKey: KeyObject } =>
  generateKeyPairSync("ec", { namedCurve: "P-256" });

export function pemOf(bytes: Buffer, label = "CERTIFICATE"): string {
  return `-----BEGIN ${label}-----\n${bytes.toString("base64").replaceAll(/.{1,64}/g, "$&\n")}-----END ${label}-----\n`;
}

const ALGORITHM = sequence(objectId("1.2.840.10045.4.3.2"));
const nameOf = (name: string): Buffer =>
  sequence(der(0x31, sequence(objectId("2.5.4.3"), der(0x0c, Buffer.from(name)))));
const time = (ms: number): Buffer =>
  der(0x17, Buffer.from(`${new Date(ms).toISOString().replaceAll(/\D/g, "").slice(2, 14)}Z`));
const signed = (body: Buffer, key: KeyObject): Buffer =>
  sequence(body, ALGORITHM, der(3, Buffer.of(0), sign("sha256", body, key)));
let serials = 0;

/** Without an issuer, the certificate signs itself. */
export function certify(
  name: string,
  issuer: Party | undefined,
  options: Period & { readonly isAuthority?: boolean; readonly extensions?: readonly Buffer[] },
): Party {
  const { privateKey, publicKey } = newKey();
  const serial = ++serials;
  const constraints = extension("2.5.29.19", options.isAuthority ? sequence(der(1, Buffer.of(0xff))) : sequence());
  const body = sequence(
    der(0xa0, integer(2)),
    integer(serial),
    ALGORITHM,
    nameOf(issuer?.name ?? name),
    sequence(time(options.fromMs), time(options.untilMs)),
    nameOf(name),
    publicKey.export({ type: "spki", format: "der" }),
    der(0xa3, sequence(constraints, ...(options.extensions ?? []))),
  );
  const bytes = signed(body, issuer?.key ?? privateKey);
  return { name, serial, key: privateKey, der: bytes, pem: pemOf(bytes) };
}

/** Returns the list as hex. */
export function revocationList(issuer: Party, { fromMs, untilMs }: Period, revoked: readonly Party[] = []): string {
  const entries = revoked.map(({ serial }) => sequence(integer(serial), time(fromMs)));
  const dates = [time(fromMs), time(untilMs)];
  const body = sequence(
    integer(1),
    ALGORITHM,
    nameOf(issuer.name),
    ...dates,
    ...(entries.length > 0 ? [sequence(...entries)] : []),
  );
  return signed(body, issuer.key).toString("hex");
}
