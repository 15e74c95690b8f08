// Fetching keys through a proxy. Each case is a process, because Node reads `NODE_EXTRA_CA_CERTS` only at startup.
import { deepEqual, doesNotMatch, equal, match } from "node:assert/strict";
import { execFile } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { type AddressInfo, connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, beforeEach, it } from "node:test";
import { promisify } from "node:util";
import { Certificate } from "../../support/access/authority.ts";
import { program } from "../../support/program.ts";
import { OpenIdServer } from "./openid-server.ts";

/** Only the proxy can resolve this name. */
const OUTSIDE = "https://issuer.invalid";
const folder = mkdtempSync(join(tmpdir(), "mosaik-proxy-"));
const ca = await Certificate.root("ca");
writeFileSync(join(folder, "ca.crt"), ca.pem);
const inside = await OpenIdServer.start(await ca.leaf("inside", { names: ["127.0.0.1"] }));
const outside = await OpenIdServer.start(await ca.leaf("outside", { names: ["issuer.invalid"] }));
const document = () => ({ body: { issuer: OUTSIDE, jwks_uri: `${OUTSIDE}/keys`, ...outside.keys.jwks } });

let target: number | "denied" | "unresponsive";
const tunnels: string[] = [];
const proxy = createServer().on("connect", ({ url, headers }, socket) => {
  tunnels.push(`${url} ${atob(headers["proxy-authorization"]?.slice("Basic ".length) ?? "")}`);
  socket.on("error", () => {});
  if (target === "denied") socket.end("HTTP/1.1 403 Forbidden\r\n\r\n");
  else if (target === "unresponsive") socket.resume().on("end", () => socket.end());
  else {
    socket.write("HTTP/1.1 201 Created\r\n\r\n");
    socket.pipe(connect(target, "127.0.0.1").on("error", () => socket.destroy())).pipe(socket);
  }
});
await once(proxy.listen(0, "127.0.0.1"), "listening");
const HTTPS_PROXY = `http://ada:p%40ss@127.0.0.1:${(proxy.address() as AddressInfo).port}`;

beforeEach(() => {
  [outside.override, inside.override, target, tunnels.length] = [document, undefined, outside.port, 0];
});
after(async () => {
  proxy.close();
  await Promise.all([inside, outside].map((server) => server[Symbol.asyncDispose]()));
  rmSync(folder, { recursive: true, force: true });
});

async function fetched(variables: Record<string, string>, ...args: string[]): Promise<string> {
  const { options, path } = program("test/features/access/proxied-process.ts");
  const inherited = Object.entries(process.env).filter(([name]) => !/proxy|^KUBERNETES_/i.test(name));
  const env = { ...Object.fromEntries(inherited), NODE_EXTRA_CA_CERTS: join(folder, "ca.crt"), ...variables };
  return (
    await promisify(execFile)(process.execPath, [...options, path, ...args], { env, timeout: 30_000 })
  ).stdout.trim();
}

it("keys are fetched through HTTPS_PROXY, with its login, unless NO_PROXY lists the issuer", async () => {
  equal(await fetched({ HTTPS_PROXY }, OUTSIDE), "fetched");
  equal(await fetched({ HTTPS_PROXY, NO_PROXY: "localhost, 127.0.0.1" }, inside.origin), "fetched");
  deepEqual(tunnels, ["issuer.invalid:443 ada:p@ss", "issuer.invalid:443 ada:p@ss"]);
});

it("an issuer that the proxy cannot reach is still reached directly", async () => {
  for (target of ["denied", "unresponsive"] as const)
    equal(await fetched({ https_proxy: HTTPS_PROXY }, inside.origin), "fetched");
});

it("a proxy cannot answer for the issuer, and the failure names both routes but no password", async () => {
  [target, inside.override] = [inside.port, document];
  const message = await fetched({ HTTPS_PROXY, NODE_TLS_REJECT_UNAUTHORIZED: "0" }, OUTSIDE);
  match(message, /with the proxy, .*ERR_TLS_CERT_ALTNAME_INVALID.*; without it, .*ENOTFOUND/);
  doesNotMatch(message, /p(@|%40)ss/);
});

it("the application's global agent is used, but only with a verified certificate", async () => {
  equal(await fetched({}, OUTSIDE, `${outside.port}`), "fetched");
  inside.override = document;
  match(await fetched({}, OUTSIDE, `${inside.port}`), /without a verified certificate/);
});

it("ALL_PROXY is used next to a global agent that is no proxy, with a login that has no user and is not escaped", async () => {
  const ALL_PROXY = HTTPS_PROXY.replace("ada:p%40ss", ":%E4%40100%");
  equal(await fetched({ ALL_PROXY }, OUTSIDE, "subclass"), "fetched");
  equal(tunnels[0], "issuer.invalid:443 :\xe4@100%");
});

it("a timeout names the proxy that hangs, and why the direct connection failed", async () => {
  target = "unresponsive";
  match(await fetched({ HTTPS_PROXY }, OUTSIDE), /with the proxy, no response; without it, .*ENOTFOUND/);
});

it("an issuer in a range of NO_PROXY is reached directly once the proxy has failed", async () => {
  target = "denied";
  equal(await fetched({ HTTPS_PROXY, NO_PROXY: "127.0.0.0/8" }, inside.origin), "fetched");
});

it("a proxy without a scheme uses HTTP", async () => {
  equal(await fetched({ HTTPS_PROXY: HTTPS_PROXY.replace("http://", "") }, OUTSIDE), "fetched");
});
