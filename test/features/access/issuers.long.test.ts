// Processes with real issuers, over TLS on loopback. The outsiders are nodes in this process.
import { deepEqual, equal, match, ok, rejects } from "node:assert/strict";
import type { ChildProcess } from "node:child_process";
import { createHmac } from "node:crypto";
import { on } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe, it, type TestContext } from "node:test";
import { Network, type NetworkOptions, type PeerId, type Ticket, type TicketValidator } from "../../../src/index.ts";
import { certificateTicket, certificateValidator, jwtTicket, jwtValidator } from "../../../src/tickets/index.ts";
import { JWT_CLASS } from "../../../src/tickets/jwt/index.ts";
import { Certificate, replaceFile } from "../../support/access/authority.ts";
import { forkProgram, kill, nextMessage } from "../../support/children.ts";
import { ACCOUNT_FOLDER, CLUSTER_ISSUER, KubernetesApi } from "./kubernetes-api.ts";
import type { MemberOptions, MemberState } from "./member-process.ts";
import { OpenIdServer } from "./openid-server.ts";

const DEADLINE_MS = 60_000;
const parent = mkdtempSync(join(tmpdir(), "mosaik-issuers-"));
const newFolder = (): string => mkdtempSync(join(parent, "files-"));
after(() => rmSync(parent, { recursive: true, force: true }));
// The tests may run in a real pod, whose files they must leave alone.
delete process.env["KUBERNETES_SERVICE_HOST"];

class Member {
  state!: MemberState;

  private constructor(private readonly child: ChildProcess) {}

  /** @param options - called once the process runs, so that a brief certificate does not end before */
  static async start(t: TestContext, options: () => MemberOptions | Promise<MemberOptions>): Promise<Member> {
    const child = forkProgram("test/features/access/member-process.ts");
    t.after(() => kill(child));
    await nextMessage(child);
    child.send(await options());
    const member = new Member(child);
    await member.until(() => true);
    return member;
  }

  async until(condition: (state: MemberState) => boolean): Promise<MemberState> {
    try {
      for await (const [state] of on(this.child, "message", { signal: AbortSignal.timeout(DEADLINE_MS) })) {
        this.state = state;
        if (condition(state)) break;
      }
    } catch (cause) {
      throw new Error(`never ${condition}: ${JSON.stringify({ ...this.state, accepted: undefined })}`, { cause });
    }
    return this.state;
  }

  knows(id: string): Promise<MemberState> {
    return this.until(({ peers }) => peers.includes(id));
  }

  reports(problem: RegExp): Promise<MemberState> {
    return this.until(({ problems }) => problems.some((message) => problem.test(message)));
  }

  judgeAgain(): void {
    this.child.send("update");
  }

  /** Waits for ten more values, and checks that none was lost and no link closed. */
  async isUndisturbed(): Promise<void> {
    const { received } = await this.until(() => true);
    const { gaps, linksDown } = await this.until((state) => state.received >= received + 10);
    deepEqual({ gaps, linksDown }, { gaps: 0, linksDown: 0 });
  }
}

async function node(t: TestContext, options: NetworkOptions): Promise<Network> {
  const network = await Network.create("issuers", { listen: "127.0.0.1:0", logger: false, ...options });
  t.after(() => network.close());
  return network;
}

/** An outsider that has the members' rule learns the reason from that rule. */
async function isRefused(
  t: TestContext,
  by: Member,
  rule: TicketValidator,
  reason: RegExp,
  tickets: NetworkOptions["tickets"],
): Promise<void> {
  const stranger = await node(t, { tickets, require: { ticket: rule } });
  await rejects(stranger.discovery.dial(by.state.address), { code: "dial-failed" });
  match(
    stranger
      .status()
      .problems.map(({ message }) => message)
      .join("\n"),
    reason,
  );
  deepEqual(stranger.discovery.peers(), []);
  ok(!(await by.until(() => true)).peers.includes(stranger.peerId));
  await stranger.close();
}

async function openId(t: TestContext): Promise<{ server: OpenIdServer; member: MemberOptions }> {
  const server = await OpenIdServer.start();
  t.after(() => server[Symbol.asyncDispose]());
  return {
    server,
    member: { ticket: { url: `${server.origin}/ticket/` }, rule: { issuer: server.origin, claims: {} } },
  };
}

/** Starts a consumer and a producer, and waits for the first value. */
async function pair(
  t: TestContext,
  ofConsumer: MemberOptions,
  ofProducer: () => MemberOptions | Promise<MemberOptions>,
): Promise<[Member, Member]> {
  const consumer = await Member.start(t, () => ({ ...ofConsumer, stream: "consume" }));
  const producer = await Member.start(t, async () => ({
    ...(await ofProducer()),
    stream: "produce",
    bootstrap: consumer.state.address,
  }));
  await consumer.until(({ received }) => received > 0);
  return [consumer, producer];
}

describe("a live network", { concurrency: 2 }, () => {
  it("refuses tokens that are copied, for another audience, expired, unsigned, or an HMAC of the public key", async (t) => {
    const { server, member } = await openId(t);
    const ada = await Member.start(t, () => member);
    const rule = jwtValidator({ issuer: server.origin, claims: {} });
    const signed = (claims: object) => async (self: PeerId) => jwtTicket(await server.token(self, { ...claims }));
    const forged =
      (alg: string) =>
      async (self: PeerId): Promise<Ticket> => {
        const head = Buffer.from(JSON.stringify({ alg, kid: "key-1" })).toString("base64url");
        const text = `${head}.${(await server.token(self)).split(".")[1]}`;
        const mac = createHmac("sha256", JSON.stringify(server.keys.jwks.keys[0])).update(text).digest("base64url");
        return { class: JWT_CLASS, data: Buffer.from(`${text}.${alg === "none" ? "" : mac}`) };
      };
    const bob = await node(t, { tickets: signed({}), bootstrap: ada.state.address });
    const { accepted } = await ada.knows(bob.peerId);
    await isRefused(t, ada, rule, /for another peer/, jwtTicket(`${accepted[0]?.data}`));
    await isRefused(t, ada, rule, /for a different audience/, signed({ aud: "billing" }));
    await isRefused(t, ada, rule, /has expired/, signed({ exp: Math.floor(Date.now() / 1_000) - 60 }));
    await isRefused(t, ada, rule, /is not signed/, forged("none"));
    await isRefused(t, ada, rule, /signed with HS256/, forged("HS256"));
    await isRefused(t, ada, rule, /has no ticket of/, undefined);
    deepEqual(ada.state.peers, [bob.peerId]);
  });

  it("refuses certificates that are copied, foreign, issued by a leaf or of another name, and cuts those of a removed CA", async (t) => {
    const [root, next] = [await Certificate.root("root"), await Certificate.root("next")];
    const orders = await (await root.authority("middle")).leaf("orders");
    const options = { roots: join(newFolder(), "ca.crt"), names: "spiffe://shop/orders" };
    replaceFile(options.roots, root.pem + next.pem);
    const ada = await Member.start(t, async () => ({
      ticket: (await next.leaf("orders")).writeTo(newFolder()),
      rule: options,
    }));
    const rule = certificateValidator(options);
    const shown = (leaf: Certificate) => certificateTicket(leaf.writeTo(newFolder()));
    const bob = await node(t, { tickets: shown(orders), bootstrap: ada.state.address });
    await ada.knows(bob.peerId);
    await isRefused(t, ada, rule, /for another peer/, await shown(orders)(bob.peerId));
    await isRefused(
      t,
      ada,
      rule,
      /not from a trusted CA/,
      shown(await (await Certificate.root("root")).leaf("orders")),
    );
    await isRefused(
      t,
      ada,
      rule,
      /is not allowed to issue certificates/,
      shown(await (await root.leaf("billing")).leaf("orders")),
    );
    await isRefused(t, ada, rule, /matches none of the allowed `names`/, shown(await root.leaf("billing")));
    replaceFile(options.roots, next.pem);
    ada.judgeAgain();
    await ada.until(({ peers }) => peers.length === 0);
    await rejects(bob.discovery.dial(ada.state.address), { code: "dial-failed" });
  });

  it("admits a rotated key, and rejects the tokens of a withdrawn one when it revalidates", async (t) => {
    const { server, member } = await openId(t);
    const ada = await Member.start(t, () => member);
    const newcomer = {
      tickets: async (self: PeerId) => jwtTicket(await server.token(self)),
      bootstrap: ada.state.address,
    };
    await ada.knows((await node(t, newcomer)).peerId);
    server.keys.rotate();
    server.keys.withdrawOlder();
    const cyd = await node(t, newcomer);
    await ada.knows(cyd.peerId);
    ada.judgeAgain();
    deepEqual((await ada.until(({ peers }) => peers.length === 1)).peers, [cyd.peerId]);
  });

  it("keeps its members while the key server is away and keys rotate, and admits newcomers at its return", async (t) => {
    const { server, member } = await openId(t);
    const [ada, bob] = await pair(t, member, () => member);
    server.state = "down";
    server.keys.rotate();
    const newcomer = {
      tickets: async (self: PeerId) => jwtTicket(await server.token(self)),
      bootstrap: ada.state.address,
    };
    const waiting = [
      await node(t, newcomer),
      await node(t, { ...newcomer, require: { ticket: jwtValidator({ issuer: server.origin, claims: {} }) } }),
    ];
    await ada.reports(/cannot validate tickets \(http:.* cannot be reached/);
    ada.judgeAgain();
    await ada.isUndisturbed();
    deepEqual([ada.state.peers, ...waiting.map((network) => network.status().peers)], [[bob.state.id], 0, 0]);
    server.state = "up";
    for (const { peerId } of waiting) await Promise.all([ada.knows(peerId), bob.knows(peerId)]);
    equal(ada.state.gaps, 0);
  });

  it("shows a replaced certificate, closes no link and loses no value", async (t) => {
    const root = await Certificate.root("root");
    const rule = { roots: root.pem };
    const [folder, renewed] = [newFolder(), await root.leaf("renewed")];
    const [ada, bob] = await pair(t, { ticket: (await root.leaf("ada")).writeTo(newFolder()), rule }, async () => {
      return { ticket: (await root.leaf("brief", { notAfterMs: Date.now() + 5_000 })).writeTo(folder), rule };
    });
    replaceFile(join(folder, "tls.crt"), renewed.pem);
    await bob.reports(/cannot be renewed \(the key does not match the first certificate/);
    replaceFile(join(folder, "tls.key"), renewed.keyPem);
    await ada.until(({ accepted }) => accepted.at(-1)?.by === "a certificate for spiffe://shop/renewed");
    await bob.until(({ problems }) => problems.length === 0);
    await ada.isUndisturbed();
  });

  it("renews by a token that Kubernetes replaced, closes no link and loses no value", async (t) => {
    await using api = await KubernetesApi.start();
    const [first, second] = [await api.addPod(parent, "shop", "orders"), await api.addPod(parent, "shop", "orders")];
    const inPod = (folder: string): MemberOptions => ({
      ...{ ticket: "kubernetes", env: api.env, folders: { [ACCOUNT_FOLDER]: folder } },
      rule: { issuer: CLUSTER_ISSUER, subject: "system:serviceaccount:shop:orders" },
    });
    api.secondsMax = 3;
    const [ada] = await pair(t, inPod(first.folder), () => inPod(second.folder));
    const podTokens = [first.token, second.token];
    await Promise.all([api.replaceToken(first), api.replaceToken(second)]);
    // Only a token that was issued after the replacement can have this key.
    api.keys.rotate();
    const hasNewKey = ({ data }: { data: string }): boolean =>
      Buffer.from(`${data.split(".")[0]}`, "base64url").includes("key-2");
    const { accepted } = await ada.until((state) => state.accepted.some(hasNewKey));
    await ada.isUndisturbed();
    ok(accepted.every(({ data }) => ![...podTokens, first.token, second.token].includes(data)));
  });
});
