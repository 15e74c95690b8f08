// `jwtValidator` and `kubernetesTicket` against servers on loopback, without a network of nodes.
import { deepEqual, equal, ok, rejects, throws } from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, beforeEach, describe, it } from "node:test";
import { decodeJwt } from "jose";
import { jwtTicket, jwtValidator, kubernetesTicket } from "../../../src/tickets/index.ts";
import { Certificate } from "../../support/access/authority.ts";
import { isBadOption, isRefusal, isUndecided, OTHER_PEER, PEER } from "../../support/access/verdicts.ts";
import { program } from "../../support/program.ts";
import { ACCOUNT_FOLDER, CLUSTER_ISSUER, KubernetesApi, type StandInPod } from "./kubernetes-api.ts";
import type { Reply } from "./loopback-server.ts";
import { OpenIdServer } from "./openid-server.ts";
import { redirectFolders, redirectNetwork } from "./redirects.ts";

const folder = mkdtempSync(join(tmpdir(), "mosaik-pods-"));
after(() => rmSync(folder, { recursive: true, force: true }));
// The tests may run in a real pod, whose files and API server they must leave alone.
const folders = { [ACCOUNT_FOLDER]: folder };
redirectFolders(folders);
redirectNetwork({});
delete process.env["KUBERNETES_SERVICE_HOST"];

const prepare = async (issuer: string): Promise<void> => jwtValidator({ issuer, claims: {} }).prepare?.();

describe("an OpenID issuer", () => {
  it("rotates its key, and withdraws the old one", async () => {
    await using server = await OpenIdServer.start();
    const validator = jwtValidator({ issuer: server.origin, claims: {} });
    const old = jwtTicket(await server.token(PEER.id));
    await validator.prepare?.();
    ok(validator.validate(old, PEER) instanceof Date);
    server.keys.rotate();
    server.keys.withdrawOlder();
    ok((await validator.validate(jwtTicket(await server.token(PEER.id)), PEER)) instanceof Date);
    deepEqual(
      server.requests.map(({ path }) => path),
      ["/.well-known/openid-configuration", "/keys", "/keys"],
    );
    await rejects(async () => validator.validate(old, PEER), isRefusal(/not signed by a trusted key/));
  });

  it("leaves tickets undecided while its answers are wrong", async () => {
    await using server = await OpenIdServer.start();
    await using elsewhere = await OpenIdServer.start();
    const issuer = server.origin;
    const published = { keys: [{ kty: "oct", k: "c2VjcmV0" }, { ...server.keys.jwks.keys[0], d: "AA" }, null] };
    const cases: readonly [Reply, RegExp][] = [
      [{ status: 503 }, /returned status 503$/],
      [{ status: 302, headers: { location: `${elsewhere.origin}/keys` } }, /redirects are not followed/],
      [{ body: "<html>" }, /returned a body that is not a JSON object/],
      [{ body: " ".repeat(2 ** 21) }, /too large/],
      [{ body: {} }, /no OpenID configuration/],
      [{ body: { issuer: elsewhere.origin, jwks_uri: `${elsewhere.origin}/keys` } }, /the issuer identifies itself as/],
      [{ body: { issuer, jwks_uri: "http://keys.invalid/" } }, /not an https URL/],
      [{ body: { issuer, jwks_uri: `${issuer}/keys` } }, /did not return a JWKS/],
      [{ body: { issuer, jwks_uri: `${issuer}/keys`, ...published } }, /publishes no supported key/],
    ];
    for (const [reply, reason] of cases) {
      server.override = () => reply;
      await rejects(prepare(issuer), isUndecided(reason));
    }
    deepEqual(elsewhere.requests, []);
    server.state = "down";
    await rejects(prepare(issuer), isUndecided(/cannot be reached \(ECONNRESET\)/));
  });

  it("is not believed with a certificate of an unknown CA", async () => {
    await using server = await OpenIdServer.start(
      await (await Certificate.root("unknown")).leaf("issuer", { names: ["127.0.0.1"] }),
    );
    await rejects(prepare(server.origin), isUndecided(/cannot be reached \(UNABLE_TO_VERIFY_LEAF_SIGNATURE\)/));
  });

  it("that is silent keeps no process alive", async () => {
    await using server = await OpenIdServer.start();
    server.state = "silent";
    const { options, path } = program("test/features/access/fetching-process.ts");
    const child = spawn(process.execPath, [...options, path, server.origin], { stdio: ["pipe", "inherit", "inherit"] });
    await once(server, "request");
    child.stdin.end();
    deepEqual(await once(child, "close"), [0, null]);
  });
});

it("outside a pod, the ticket and the validator of Kubernetes say so", async () => {
  await rejects(kubernetesTicket()(PEER.id), isUndecided(/not running in a Kubernetes pod/));
  await rejects(prepare(CLUSTER_ISSUER), isUndecided(/not running in a Kubernetes pod/));
});

describe("in a pod", () => {
  let api: KubernetesApi;
  let pod: StandInPod;
  const enter = async (cluster: KubernetesApi): Promise<void> => {
    pod = await cluster.addPod(folder, "shop", "orders");
    folders[ACCOUNT_FOLDER] = pod.folder;
    Object.assign(process.env, cluster.env);
    Object.assign(cluster, { override: undefined }).requests.length = 0;
  };
  before(async () => {
    api = await KubernetesApi.start();
  });
  beforeEach(() => enter(api));
  after(() => api[Symbol.asyncDispose]());

  it("the ticket is a token for this peer alone, which the cluster's keys verify", async () => {
    const ticket = await kubernetesTicket({ expiresInMs: 900_000 })(PEER.id);
    const { aud, exp = 0, iat = 0 } = decodeJwt(Buffer.from(ticket.data).toString());
    deepEqual([aud, exp - iat, ticket.expires], [[`mosaik:${PEER.id}`], 900, new Date(exp * 1_000)]);
    const claims = { "kubernetes.io": { namespace: "shop", pod: { name: pod.name } } };
    const validator = jwtValidator({ issuer: CLUSTER_ISSUER, claims });
    ok((await validator.validate(ticket, PEER)) instanceof Date);
    equal(validator.describe?.(ticket), `a token for system:serviceaccount:shop:orders from ${CLUSTER_ISSUER}`);
    throws(() => validator.validate(ticket, OTHER_PEER), isRefusal(/for another peer/));
    throws(
      () => validator.validate({ ...ticket, data: Buffer.from(pod.token) }, PEER),
      isRefusal(/is not bound to a peer/),
    );
  });

  it("the pod's token is reread for each ticket and each fetch", async () => {
    const [issue, validator] = [kubernetesTicket(), jwtValidator({ issuer: CLUSTER_ISSUER, claims: {} })];
    await validator.prepare?.();
    await issue(PEER.id);
    api.keys.rotate();
    await api.replaceToken(pod);
    ok((await validator.validate(await issue(PEER.id), PEER)) instanceof Date);
  });

  it("the pod's token goes to no `jwks_uri`, after no redirect, and to no other issuer", async () => {
    await using elsewhere = await OpenIdServer.start(await api.ca.leaf("elsewhere", { names: ["127.0.0.1"] }));
    api.keysUrl = `${elsewhere.origin}/keys`;
    await prepare(CLUSTER_ISSUER);
    api.override = () => ({ status: 307, headers: { location: api.keysUrl } });
    await rejects(prepare(CLUSTER_ISSUER), isUndecided(/redirects are not followed/));
    await rejects(kubernetesTicket()(PEER.id), isRefusal(/\(status 307\)/));
    deepEqual(elsewhere.requests, []);
    await using other = await OpenIdServer.start();
    await prepare(other.origin);
    deepEqual(
      other.requests.map(({ authorization }) => authorization),
      [undefined, undefined],
    );
  });

  it("the pod's token goes to no server that the pod's CA has not signed", async () => {
    for (const [ca, reason] of [
      [(await Certificate.root("other")).pem, /UNABLE_TO_GET_ISSUER_CERT_LOCALLY/],
      ["", /ca\.crt is empty/],
    ] as const) {
      writeFileSync(join(pod.folder, "ca.crt"), ca);
      await rejects(kubernetesTicket()(PEER.id), isUndecided(reason));
      await rejects(prepare(CLUSTER_ISSUER), isUndecided(reason));
    }
    deepEqual(api.requests, []);
  });

  it("the cluster's CA may be an intermediate, but a sibling or a leaf is no anchor", async () => {
    const company = await Certificate.root("company");
    await using cluster = await KubernetesApi.start(CLUSTER_ISSUER, await company.authority("kubernetes"));
    await enter(cluster);
    ok(await jwtValidator({ issuer: CLUSTER_ISSUER, claims: {} }).validate(await kubernetesTicket()(PEER.id), PEER));
    for (const { pem } of [
      await company.authority("kubernetes"),
      await company.leaf("kubernetes", { keyOf: cluster.ca }),
    ]) {
      writeFileSync(join(pod.folder, "ca.crt"), pem);
      await rejects(kubernetesTicket()(PEER.id), isUndecided(/cannot be reached/));
    }
  });

  it("a token that opens the API server is never shown", async () => {
    const both = await api.token(pod, { audiences: [`mosaik:${PEER.id}`, CLUSTER_ISSUER] }, 600);
    for (const [token, reason] of [
      [pod.token, /did not return a token that is bound to this peer/],
      [both, /other audiences/],
      [7, /did not return a token/],
    ] as const) {
      api.override = () => ({ status: 201, body: { status: { token } } });
      await rejects(kubernetesTicket()(PEER.id), isRefusal(reason));
    }
  });

  it("a missing Role, a missing token and a wrong issuer are named", async () => {
    pod.hasRole = false;
    await rejects(
      kubernetesTicket()(PEER.id),
      isRefusal(/shop\/orders \(status 403\); bind a Role .*`serviceaccounts\/token`/),
    );
    await rejects(
      prepare("https://kubernetes.default.svc"),
      isUndecided(/identifies itself as https:\/\/kubernetes.default.svc.cluster.local,/),
    );
    api.override = () => ({ status: 403 });
    await rejects(prepare(CLUSTER_ISSUER), isUndecided(/system:service-account-issuer-discovery/));
    rmSync(join(pod.folder, "token"));
    await rejects(kubernetesTicket()(PEER.id), isUndecided(/automountServiceAccountToken/));
  });

  it("a cluster's issuer of any name has its keys on the API server", async () => {
    await using managed = await KubernetesApi.start("https://oidc.cloud.example/id/7");
    await enter(managed);
    ok(
      (await jwtValidator({ issuer: managed.issuer, claims: {} }).validate(
        await kubernetesTicket()(PEER.id),
        PEER,
      )) instanceof Date,
    );
  });
});

it("wrong options of `kubernetesTicket` throw at once", () => {
  throws(() => kubernetesTicket({ expiresInMs: 60_000 }), isBadOption(/from 600000/));
  throws(() => kubernetesTicket({ audience: "shop" } as never), isBadOption(/`audience` is unknown/));
  throws(() => kubernetesTicket(PEER.id as never), isBadOption(/call it: `kubernetesTicket\(\)`/));
});
