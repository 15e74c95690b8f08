import { equal, match } from "node:assert/strict";
import { execFile } from "node:child_process";
import { X509Certificate } from "node:crypto";
import { after, before, describe, it } from "node:test";
import { Network } from "../../../src/index.ts";
import { peerIdOf } from "../../../src/transport/tls/certificate.ts";
import { tool } from "./programs.ts";

const DEADLINE_MS = 20_000;
const { path } = tool("openssl");

interface Answer {
  readonly code: number | string;
  readonly output: string;
}

/** The node is in this process, so this must not block it. */
function openssl(args: readonly string[], input = ""): Promise<Answer> {
  return new Promise((resolve) => {
    const child = execFile(path, args, { timeout: DEADLINE_MS }, (error, stdout, stderr) => {
      resolve({ code: error === null ? 0 : (error.code ?? "killed"), output: `${stdout}${stderr}` });
    });
    child.stdin?.on("error", () => {});
    child.stdin?.end(input);
  });
}

describe("a node, as openssl sees it", () => {
  let network: Network;
  let connect: (...options: string[]) => Promise<Answer>;
  before(async () => {
    network = await Network.create("tools", { listen: "127.0.0.1:0", logger: false });
    const [address] = network.status().addresses;
    match(address ?? "", /^127\.0\.0\.1:\d+$/);
    connect = (...options) =>
      openssl(["s_client", "-connect", address as string, "-alpn", "mosaik/discovery/1", ...options]);
  });
  after(() => network.close());

  it("speaks TLS 1.3, and shows an Ed25519 certificate of its peer id", async () => {
    const { output } = await connect("-tls1_3", "-showcerts");
    match(output, /New, TLSv1\.3, Cipher is TLS_/);
    match(output, /^ALPN protocol: mosaik\/discovery\/1$/m);
    const [certificate = ""] = /-----BEGIN CERTIFICATE-----.*?-----END CERTIFICATE-----/s.exec(output) ?? [];
    equal(peerIdOf(new X509Certificate(certificate)), network.peerId);
    const { code, output: text } = await openssl(["x509", "-noout", "-text"], certificate);
    equal(code, 0, text);
    match(text, /Public Key Algorithm: ED25519/);
  });

  it("refuses TLS 1.2", async () => {
    const { code, output } = await connect("-tls1_2");
    equal(code, 1);
    match(output, /alert protocol version/);
    match(output, /no peer certificate available/);
  });
});
