// Access, as people type it, from the simplest case on. `test/features/access/programs.long.test.ts` runs it.
import { defineMap, defineStream, MosaikError, Network, type PeerId, type Ticket, UniqueId } from "mosaik";
import {
  certificateTicket,
  certificateValidator,
  issueJwt,
  jwtTicket,
  jwtValidator,
  kubernetesTicket,
} from "mosaik/tickets";

// 1. One secret, one name: a headless service of Kubernetes, `tasks.orders` of Swarm, a balancer, a plain host.
const secret = process.env["MOSAIK_SECRET"];
const simple = await Network.create("shop", { secret, bootstrap: "orders:4000" });

// 3. Services with certificates of a CA that exists already.
await Network.create("shop", {
  secret,
  bootstrap: "orders:4000",
  tickets: certificateTicket({ certificate: "/run/tls/tls.crt", key: "/run/tls/tls.key" }),
  require: {
    ticket: certificateValidator({
      roots: "/run/tls/ca.crt",
      names: ["spiffe://shop/orders", "spiffe://shop/billing"],
    }),
  },
});

// 4. Kubernetes service accounts; who may write and vote is checked by all members.
const issuer = "https://kubernetes.default.svc.cluster.local";
const inShop = jwtValidator({ issuer, claims: { "kubernetes.io": { namespace: "shop" } } });
const orders = jwtValidator({ issuer, subject: "system:serviceaccount:shop:orders" });
const network = await Network.create("shop", {
  bootstrap: "srv:_mosaik._tcp.orders.shop.svc.cluster.local",
  tickets: kubernetesTicket(),
  require: { ticket: inShop },
});
const shop = network.collections.join("orders", {
  expect: 3,
  require: { ticket: inShop, write: { ticket: orders }, vote: { ticket: orders } },
});
const stock = shop.collection(defineMap<string, number>("stock"));
try {
  await stock.set("apples", 3);
} catch (error) {
  if (MosaikError.is(error, "not-allowed")) console.error(error.details.reason, error.details.rejected);
}

// 5. An issuer of one's own: the node asks for a ticket of its id, again and again.
const [privateKey, publicKey] = [process.env["ISSUER_KEY"] ?? "", process.env["ISSUER_PUBLIC_KEY"] ?? ""]; // PEM
const issue = (peer: PeerId): Ticket =>
  issueJwt({ key: privateKey, peer, expiresInMs: 3_600_000, claims: { role: "reader" } });
const ask = async (self: PeerId): Promise<Ticket> =>
  jwtTicket(await (await fetch(`https://issuer.shop.example/ticket/${self}`)).text());
await Network.create("shop", {
  tickets: [issue, ask],
  require: { ticket: jwtValidator({ keys: publicKey, claims: { role: "reader" } }) },
});

// 6. Rotation in three steps, and revocation, without a restart.
await simple.update({ secret: ["the old secret, still ours", "the new secret, accepted"] });
await simple.update({ secret: ["the new secret, accepted", "the old secret, still ours"] });
await simple.update({ secret: "the new secret, accepted" });
const banned = new Set<string>();
await simple.update({ require: { where: (peer) => !banned.has(peer.id) } });
banned.add("a stolen laptop");
await simple.update({});
for (const { code, message } of simple.status().problems) console.error(code, message);

// 8. What users of 0.1.0 wrote goes on compiling.
const before: Ticket = { class: UniqueId.from("mine"), data: new Uint8Array(3) };
await Network.create("shop", {
  secret,
  tickets: [before, () => before, async () => before],
  bootstrap: ["10.0.0.1:4000", "10.0.0.2:4000"],
});
simple.streams.consume(defineStream<string>("keys"), {
  require: {
    tags: "shop",
    ticket: {
      class: before.class,
      validate: (ticket, peer) => (peer.id === "" || ticket.data.length === 0 ? undefined : new Date()),
    },
  },
});
