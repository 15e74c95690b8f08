// A stand-in on loopback for version 4 of the API of Intel's PCS, or of a PCCS.
import { once } from "node:events";
import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import type { Collateral } from "../../../src/tdx/quote/index.ts";
import { pemOf } from "./certificates.ts";

export interface ServiceReply {
  readonly status?: number;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string | Buffer;
}

export class CollateralService {
  /** Without it, every request gets status 503. */
  collateral: Collateral | undefined;
  /** Changes a reply before it is sent. */
  edit: (reply: ServiceReply, path: string) => ServiceReply = (reply) => reply;
  readonly requests: string[] = [];
  url = "";
  readonly #kind: "pcs" | "pccs";
  readonly #server: Server = createServer(({ url = "" }, response) => {
    this.requests.push(url);
    const { status = 200, headers, body } = this.edit(this.#reply(new URL(url, this.url)), url);
    response.writeHead(status, headers).end(body);
  });

  private constructor(kind: "pcs" | "pccs") {
    this.#kind = kind;
  }

  /** Only a PCCS has `rootcacrl`. With Intel, the root certificate names the place of that list: here, `/root.der`. */
  static async start(kind: "pcs" | "pccs", collateral?: Collateral): Promise<CollateralService> {
    const service = new CollateralService(kind);
    service.collateral = collateral;
    await once(service.#server.listen(0, "127.0.0.1"), "listening");
    service.url = `http://127.0.0.1:${(service.#server.address() as AddressInfo).port}`;
    return service;
  }

  close(): void {
    this.#server.close().closeAllConnections();
  }

  #reply({ pathname, searchParams }: URL): ServiceReply {
    const { collateral } = this;
    if (collateral === undefined) return { status: 503 };
    const reply = (header: string, chain: string, body: string | Buffer): ServiceReply => ({
      headers: { [header]: encodeURIComponent(chain) },
      body,
    });
    switch (pathname) {
      case "/tdx/certification/v4/tcb": {
        if (searchParams.get("fmspc")?.toLowerCase() !== JSON.parse(collateral.tcb_info).fmspc.toLowerCase())
          return { status: 404 };
        const body = `{"tcbInfo":${collateral.tcb_info},"signature":"${collateral.tcb_info_signature}"}`;
        return reply("TCB-Info-Issuer-Chain", collateral.tcb_info_issuer_chain, body);
      }
      case "/tdx/certification/v4/qe/identity": {
        const body = `{"enclaveIdentity":${collateral.qe_identity},"signature":"${collateral.qe_identity_signature}"}`;
        return reply("SGX-Enclave-Identity-Issuer-Chain", collateral.qe_identity_issuer_chain, body);
      }
      case "/sgx/certification/v4/pckcrl": {
        if (!/^(platform|processor)$/.test(searchParams.get("ca") ?? "")) return { status: 400 };
        const list = Buffer.from(collateral.pck_crl, "hex");
        const text = this.#kind === "pcs" ? pemOf(list, "X509 CRL") : collateral.pck_crl;
        return reply(
          "SGX-PCK-CRL-Issuer-Chain",
          collateral.pck_crl_issuer_chain,
          searchParams.get("encoding") === "der" ? list : text,
        );
      }
      case "/sgx/certification/v4/rootcacrl":
        return this.#kind === "pccs" ? { body: collateral.root_ca_crl } : { status: 404 };
      case "/root.der":
        return { body: Buffer.from(collateral.root_ca_crl, "hex") };
      default:
        return { status: 404 };
    }
  }
}
