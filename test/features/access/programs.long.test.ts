// Programs with tickets run as they are written, with stand-ins behind their paths and host names.
import { deepEqual, doesNotMatch, equal, match, ok } from "node:assert/strict";
import { generateKeyPairSync } from "node:crypto";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, it, type TestContext } from "node:test";
import { build } from "esbuild";
import { defineMap, Network, type NetworkOptions } from "../../../src/index.ts";
import { certificateTicket, certificateValidator, jwtTicket, jwtValidator } from "../../../src/tickets/index.ts";
import { Reader, stepsOf, textOf } from "../../lint/docs/programs.ts";
import { Certificate } from "../../support/access/authority.ts";
import { kill, linesOf, spawnNode } from "../../support/children.ts";
import { COMPILED_LIBRARY } from "../../support/library.ts";
import { ROOT } from "../../support/root.ts";
import { ACCOUNT_FOLDER, KubernetesApi } from "./kubernetes-api.ts";
import { OpenIdServer } from "./openid-server.ts";
import type { Redirects } from "./redirects.ts";

const GUIDE = "docs/guides/tickets.md";
const DONE = "the program has reached its end";
const parent = mkdtempSync(join(tmpdir(), "mosaik-programs-"));
const newFolder = (): string => mkdtempSync(join(parent, "files-"));
after(() => rmSync(parent, { recursive: true, force: true }));

/** Runs a program until the test ends. @returns what it printed until its last line had run */
async function run(
  t: TestContext,
  text: string,
  redirects: Redirects,
  env: Record<string, string>,
): Promise<readonly string[]> {
  const outfile = join(newFolder(), "main.mjs");
  const contents = `import { redirectFolders, redirectNetwork } from "./test/features/access/redirects.ts";
    redirectFolders(${JSON.stringify(redirects.folders)});
    redirectNetwork(${JSON.stringify(redirects)});
    console.error = console.log;
    ${text}
    console.log("${DONE}");`;
  await build({
    stdin: { contents, resolveDir: ROOT, loader: "ts" },
    ...{ outfile, plugins: [COMPILED_LIBRARY], bundle: true, platform: "node", format: "esm", target: "node20" },
  });
  const child = spawnNode([outfile], { MOSAIK_LOG: "error", ...env });
  t.after(() => kill(child));
  const lines: string[] = [];
  for await (const line of linesOf(child)) {
    if (line === DONE) return lines;
    lines.push(line);
  }
  throw new Error(`the program ended early, after: ${lines.join("\n")}`);
}

async function node(t: TestContext, options: NetworkOptions): Promise<Network> {
  const network = await Network.create("shop", { listen: "127.0.0.1:0", logger: false, ...options });
  t.after(() => network.close());
  return network;
}

function portOf(network: Network): number {
  return Number(network.status().addresses[0]?.split(":").at(-1));
}

/** The options of a node of this process that runs as an account of the namespace `shop`. */
async function asAccount(api: KubernetesApi, account: string): Promise<NetworkOptions> {
  const pod = await api.addPod(parent, "shop", account);
  return {
    tickets: async (self) => jwtTicket(await api.token(pod, { audiences: [`mosaik:${self}`] }, 3_600)),
    require: { ticket: jwtValidator({ issuer: api.issuer, keys: api.keys.jwks, claims: {} }) },
  };
}

/** The services that `20-reach.ts` expects around it. */
async function shop(t: TestContext) {
  const secrets = ["the old secret, still ours", "the new secret, accepted"];
  const root = await Certificate.root("root");
  const [api, issuer] = [
    await KubernetesApi.start(),
    await OpenIdServer.start(await root.leaf("issuer", { names: ["issuer.shop.example"] })),
  ];
  t.after(() => Promise.all([api, issuer].map((server) => server[Symbol.asyncDispose]())));
  const tls = newFolder();
  (await root.leaf("orders")).writeTo(tls);
  writeFileSync(join(tls, "ca.crt"), root.pem);
  const billing = await node(t, {
    secret: secrets,
    tickets: certificateTicket((await root.leaf("billing")).writeTo(newFolder())),
  });
  const first = await node(t, await asAccount(api, "orders"));
  const orders = { ticket: jwtValidator({ keys: api.keys.jwks, subject: "system:serviceaccount:shop:orders" }) };
  const others = [1, 2].map(async () =>
    node(t, { ...(await asAccount(api, "orders")), bootstrap: first.status().addresses }),
  );
  const groups = [first, ...(await Promise.all(others))].map((network) =>
    network.collections.join("orders", { expect: 3, require: { write: orders, vote: orders } }),
  );
  await Promise.all(groups.map((group) => group.when.online()));
  const stock = groups[0]?.collection(defineMap<string, number>("stock"));
  ok(stock !== undefined);
  const { privateKey, publicKey } = generateKeyPairSync("ed25519", {
    privateKeyEncoding: { type: "pkcs8", format: "pem" },
    publicKeyEncoding: { type: "spki", format: "pem" },
  });
  const runAs = async (account: string): Promise<readonly string[]> =>
    run(
      t,
      readFileSync(join(ROOT, "test/compat/types/programs/20-reach.ts"), "utf8"),
      {
        folders: { "/run/tls": tls, [ACCOUNT_FOLDER]: (await api.addPod(parent, "shop", account)).folder },
        hosts: ["orders", "orders.shop.svc.cluster.local", "issuer.shop.example"],
        ports: { 4000: portOf(billing), 7000: portOf(first), 443: issuer.port },
      },
      {
        ...api.env,
        MOSAIK_SECRET: `${secrets[0]}`,
        MOSAIK_STORAGE: "memory",
        ISSUER_KEY: privateKey,
        ISSUER_PUBLIC_KEY: publicKey,
        NODE_EXTRA_CA_CERTS: join(tls, "ca.crt"),
      },
    );
  return { root, issuer, billing, stock, runAs };
}

it("20-reach.ts joins by a secret, a certificate and an account, asks its own issuer, and writes as `orders` alone", async (t) => {
  const { root, issuer, billing, stock, runAs } = await shop(t);
  await using changes = stock.watch();
  const [ofOrders, ofReports] = await Promise.all([runAs("orders"), runAs("reports")]);
  doesNotMatch(ofOrders.join("\n"), /different subject/);
  match(ofReports.join("\n"), /different subject/);
  await changes[Symbol.asyncIterator]().next();
  equal(stock.get("apples"), 3);
  deepEqual(
    issuer.requests.map(({ path }) => /^\/ticket\/[0-9a-f]{64}$/.test(path)),
    [true, true],
  );
  // Each run has three nodes with the secret, and one of them has a certificate.
  await billing.discovery.when.found({ minimumOf: 6 });
  await billing.update({
    require: { ticket: certificateValidator({ roots: root.pem, names: "spiffe://shop/orders" }) },
  });
  equal(billing.discovery.peers().length, 2);
});

it(`${GUIDE}: Kubernetes accounts`, async (t) => {
  await using api = await KubernetesApi.start();
  const section = textOf(GUIDE, "Kubernetes accounts");
  const member = await node(t, await asAccount(api, "billing"));
  // The stand-in grants exactly this.
  ok(section.includes("resources: [serviceaccounts/token]\n    resourceNames: [orders]\n    verbs: [create]"));
  const folders = { [ACCOUNT_FOLDER]: (await api.addPod(parent, "shop", "orders")).folder };
  const redirects = { folders, hosts: ["orders.shop.svc.cluster.local"], ports: { 7000: portOf(member) } };
  await run(t, `${/^```ts\n(.*?)^```$/ms.exec(section)?.[1]}`, redirects, { ...api.env, MOSAIK_LISTEN: "127.0.0.1:0" });
  await member.discovery.when.found();
});

it(`${GUIDE}: Your own token service`, async () => {
  await using reader = await Reader.open();
  await reader.follow(stepsOf(GUIDE, "Your own token service"));
});

it("docs/guides/access.md: writers restock, and a reader gets its value back", async (t) => {
  const [, example] = /^```ts\n(.*?)^```$/ms.exec(textOf("docs/guides/access.md", "Roles")) ?? [];
  const service = `import { Network as Node } from "mosaik";
    import { issueJwt, jwtValidator } from "mosaik/tickets";
    const key = crypto.getRandomValues(new Uint8Array(32));
    process.env.MOSAIK_EXPECT = "3";
    const nodes = [];
    for (const subject of ["orders", "orders", "orders", "reports"]) {
      const tickets = (peer) => issueJwt({ key, peer, subject, expiresInMs: 3_600_000 });
      nodes.push(await Node.fromEnv("shop", { listen: "127.0.0.1:0", bootstrap: nodes[0]?.status().addresses, tickets }));
    }
    const [inShop, orders] = [jwtValidator({ keys: key }), jwtValidator({ keys: key, subject: "orders" })];
    await Promise.all(nodes.map((node) => restock(node, inShop, orders)));
    const shop = nodes[3].collections.join("orders", { expect: 3 });
    await shop.sync();
    console.log("apples:", shop.collection(defineMap("stock")).get("apples"));`;
  const lines = await run(t, `${example}\n${service}`, { folders: {}, hosts: [], ports: {} }, {});
  deepEqual(lines, ["its token has a different subject [ 3 ]", "apples: 3"]);
});
