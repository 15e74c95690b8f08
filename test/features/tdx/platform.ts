// A generated TDX platform under its own root. It makes quotes and collateral in Intel's formats, sound or with a chosen fault.
import { createHash, type KeyObject, sign } from "node:crypto";
import type { Measurements } from "../../../src/tdx/measurements.ts";
import type { Collateral } from "../../../src/tdx/quote/index.ts";
import {
  certify,
  der,
  extension,
  integer,
  newKey,
  objectId,
  type Party,
  type Period,
  revocationList,
  sequence,
} from "./certificates.ts";

export const DAY_MS = 86_400_000;
export const FMSPC = "00A0B0C0D0E0";
/** Guest attributes. A sound guest has only `septVeDisable`. */
export const ATTRIBUTE = {
  debug: 1n,
  profiling: 1n << 4n,
  serviceTd: 1n << 17n,
  septVeDisable: 1n << 28n,
  migratable: 1n << 29n,
} as const;
/** What a quote reports by default. */
export const MEASUREMENTS: Measurements = {
  mrTd: "a1".repeat(48),
  rtMr0: "b0".repeat(48),
  rtMr1: "b1".repeat(48),
  rtMr2: "b2".repeat(48),
  rtMr3: "00".repeat(48),
};
/** The security version of every component, and of the only level that the collateral lists. */
const SVN = 5;
const ENCLAVE_SIGNER = "e5".repeat(32);
const SGX = "1.2.840.113741.1.13.1";

export interface QuoteFields {
  readonly measurements?: Partial<Measurements>;
  readonly attributes?: bigint;
  /** Default: 4. Version 5 has a TDX 1.5 body. */
  readonly version?: 4 | 5;
  readonly processor?: Party;
  /** PEM, instead of the chain of `processor`. */
  readonly chain?: string;
  /** These change the guest's report and the quoting enclave's before they are signed. */
  readonly editBody?: (body: Buffer) => unknown;
  readonly editEnclave?: (report: Buffer) => unknown;
}

export interface CollateralFields extends Partial<Period> {
  /** Of the platform, the TDX module and the quoting enclave. Default: `UpToDate`. */
  readonly status?: string;
  readonly moduleStatus?: string;
  readonly enclaveStatus?: string;
  readonly advisories?: readonly string[];
  readonly revoked?: readonly Party[];
  /** Signs both documents, with this chain. */
  readonly signer?: readonly [Party, ...Party[]];
  /** Fields to replace in the documents before they are signed. */
  readonly tcbInfo?: object;
  readonly enclaveIdentity?: object;
}

export class TestPlatform {
  readonly nowMs: number;
  readonly rootCa: Party;
  readonly authority: Party;
  readonly signer: Party;
  readonly processor: Party;
  /** The root certificate as PEM. */
  readonly root: string;
  /** A collateral source. Its collateral is valid from a day before `nowMs` until 30 days after. */
  readonly collateral: () => Promise<Collateral>;
  readonly #years: Period;
  readonly #attestation = newKey();

  /** @param options - `rootListUrl` is where the root says that its revocation list is published */
  constructor({ nowMs = Date.now(), rootListUrl }: { nowMs?: number; rootListUrl?: string } = {}) {
    this.nowMs = nowMs - (nowMs % 1_000);
    this.#years = { fromMs: this.nowMs - 365 * DAY_MS, untilMs: this.nowMs + 3_650 * DAY_MS };
    const point = (url: string): Buffer => sequence(sequence(der(0xa0, der(0xa0, der(0x86, Buffer.from(url))))));
    const extensions = rootListUrl === undefined ? [] : [extension("2.5.29.31", point(rootListUrl))];
    this.rootCa = certify("Test SGX Root CA", undefined, { ...this.#years, isAuthority: true, extensions });
    this.authority = certify("Test SGX PCK Platform CA", this.rootCa, { ...this.#years, isAuthority: true });
    this.signer = certify("Test SGX TCB Signing", this.rootCa, this.#years);
    this.processor = this.newProcessor();
    this.root = this.rootCa.pem;
    const collateral = this.issueCollateral();
    this.collateral = async () => collateral;
  }

  newProcessor({
    svn = SVN,
    fmspc = FMSPC,
    issuer = this.authority,
    ...period
  }: Partial<Period> & { svn?: number; fmspc?: string; issuer?: Party } = {}): Party {
    const field = (id: string, value: Buffer): Buffer => sequence(objectId(`${SGX}.${id}`), value);
    const fields = sequence(
      field("1", der(4, Buffer.alloc(16))),
      field("2", sequence(field("2.17", integer(svn)), field("2.18", der(4, Buffer.alloc(16, svn))))),
      field("3", der(4, Buffer.alloc(2))),
      field("4", der(4, Buffer.from(fmspc, "hex"))),
      field("5", der(0x0a, Buffer.of(1))),
    );
    return certify("Test SGX PCK Certificate", issuer, {
      ...this.#years,
      ...period,
      extensions: [extension(SGX, fields)],
    });
  }

  quote(reportData: Uint8Array = new Uint8Array(64), fields: QuoteFields = {}): Uint8Array {
    const { version = 4, processor = this.processor } = fields;
    const body = guestReport(reportData, fields);
    const header = Buffer.concat([uint(2, version), uint(2, 2), uint(4, 0x81), Buffer.alloc(40)]);
    const signed = Buffer.concat([header, ...(version === 5 ? [uint(2, 3), uint(4, body.length)] : []), body]);
    const key = this.#attestation.publicKey.export({ type: "spki", format: "der" }).subarray(-64);
    const enclaveData = Buffer.alloc(32, 7);
    const report = Buffer.alloc(384);
    report.write(ENCLAVE_SIGNER, 128, "hex");
    report.set([2, 0, SVN], 256);
    report.set(createHash("sha256").update(key).update(enclaveData).digest(), 320);
    fields.editEnclave?.(report);
    const chain = Buffer.from(`${fields.chain ?? processor.pem + this.authority.pem + this.root}\0`);
    const certification = [
      report,
      signature(report, processor.key),
      sized(2, enclaveData),
      uint(2, 5),
      sized(4, chain),
    ];
    const proof = [signature(signed, this.#attestation.privateKey), key, uint(2, 6), sized(4, ...certification)];
    return new Uint8Array(Buffer.concat([signed, sized(4, ...proof)]));
  }

  issueCollateral(fields: CollateralFields = {}): Collateral {
    const { fromMs = this.nowMs - DAY_MS, untilMs = this.nowMs + 30 * DAY_MS, revoked = [] } = fields;
    const signers = fields.signer ?? [this.signer, this.rootCa];
    const dates = { issueDate: new Date(fromMs), nextUpdate: new Date(untilMs), tcbEvaluationDataNumber: 17 };
    const levels = (tcb: object, tcbStatus = "UpToDate", advisoryIDs: readonly string[] = []): object[] => [
      { tcb, tcbDate: dates.issueDate, tcbStatus, advisoryIDs },
    ];
    const components = Array.from({ length: 16 }, () => ({ svn: SVN }));
    const tdxModule = { mrsigner: "00".repeat(48), attributes: "00".repeat(8), attributesMask: "FF".repeat(8) };
    // With white space, which a client that parses and prints the text would lose.
    const print = (document: object): string => JSON.stringify(document, undefined, 1);
    const tcbInfo = print({
      ...{ id: "TDX", version: 3, ...dates, fmspc: FMSPC.toLowerCase(), pceId: "0000", tcbType: 0, tdxModule },
      tdxModuleIdentities: [{ id: "TDX_01", ...tdxModule, tcbLevels: levels({ isvsvn: SVN }, fields.moduleStatus) }],
      tcbLevels: levels(
        { sgxtcbcomponents: components, pcesvn: SVN, tdxtcbcomponents: components },
        fields.status,
        fields.advisories,
      ),
      ...fields.tcbInfo,
    });
    const identity = print({
      ...{ id: "TD_QE", version: 2, ...dates, miscselect: "00000000", miscselectMask: "FFFFFFFF" },
      ...{ attributes: "00".repeat(16), attributesMask: "FF".repeat(16), mrsigner: ENCLAVE_SIGNER, isvprodid: 2 },
      tcbLevels: levels({ isvsvn: SVN }, fields.enclaveStatus),
      ...fields.enclaveIdentity,
    });
    const chain = signers.map(({ pem }) => pem).join("");
    return {
      root_ca_crl: revocationList(this.rootCa, { fromMs, untilMs }, revoked),
      pck_crl: revocationList(this.authority, { fromMs, untilMs }, revoked),
      pck_crl_issuer_chain: this.authority.pem + this.root,
      tcb_info: tcbInfo,
      tcb_info_signature: signature(Buffer.from(tcbInfo), signers[0].key).toString("hex"),
      tcb_info_issuer_chain: chain,
      qe_identity: identity,
      qe_identity_signature: signature(Buffer.from(identity), signers[0].key).toString("hex"),
      qe_identity_issuer_chain: chain,
    };
  }
}

function guestReport(reportData: Uint8Array, fields: QuoteFields): Buffer {
  const body = Buffer.alloc(fields.version === 5 ? 648 : 584);
  // The second byte is the TDX module's major version.
  const versions = Buffer.alloc(16, SVN).fill(1, 1, 2);
  body.set(versions);
  if (fields.version === 5) body.set(versions, 584);
  body.writeBigUInt64LE(fields.attributes ?? ATTRIBUTE.septVeDisable, 120);
  const { mrTd, rtMr0, rtMr1, rtMr2, rtMr3 } = { ...MEASUREMENTS, ...fields.measurements };
  body.write(mrTd, 136, "hex");
  body.write(rtMr0 + rtMr1 + rtMr2 + rtMr3, 328, "hex");
  body.set(reportData, 520);
  fields.editBody?.(body);
  return body;
}

function signature(bytes: Uint8Array, key: KeyObject): Buffer {
  return sign("sha256", bytes, { key, dsaEncoding: "ieee-p1363" });
}

function uint(length: number, value: number): Buffer {
  const bytes = Buffer.alloc(length);
  bytes.writeUIntLE(value, 0, length);
  return bytes;
}

function sized(length: number, ...parts: readonly Uint8Array[]): Buffer {
  const content = Buffer.concat(parts);
  return Buffer.concat([uint(length, content.length), content]);
}
