import { deepEqual, equal, match } from "node:assert/strict";
import { generateKeyPairSync } from "node:crypto";
import { test } from "node:test";
import { type CollectionGroup, defineMap, Network, type PeerId } from "../../../../src/index.ts";
import { issueJwt, jwtValidator } from "../../../../src/tickets/index.ts";
import { refusalOf } from "../../../support/groups/roles-kit.ts";

const Stock = defineMap<string, number>("stock");
const [OLD, NEW] = ["the old secret of this group", "the new secret of this group"];

test("over TLS, tokens say who reads, writes and votes, and the group's secret and rule change while it runs", async (t) => {
  const { privateKey, publicKey } = generateKeyPairSync("ed25519", {
    privateKeyEncoding: { type: "pkcs8", format: "pem" },
    publicKeyEncoding: { type: "spki", format: "pem" },
  });
  const inShop = jwtValidator({ keys: publicKey });
  const orders = jwtValidator({ keys: publicKey, claims: { role: "orders" } });
  const require = { ticket: inShop, write: { ticket: orders }, vote: { ticket: orders } };
  const networks: Network[] = [];
  t.after(() => Promise.all(networks.map((network) => network.close())));
  const join = async (role: string, hasRule: boolean): Promise<CollectionGroup> => {
    const tickets = (peer: PeerId) => issueJwt({ key: privateKey, peer, expiresInMs: 3_600_000, claims: { role } });
    const bootstrap = networks[0]?.status().addresses ?? [];
    const network = await Network.create("shop", { listen: "127.0.0.1:0", bootstrap, tickets, logger: false });
    networks.push(network);
    const group = network.collections.join("orders", {
      expect: 1,
      secret: OLD,
      require: hasRule ? require : undefined,
    });
    await network.when.ready({ signal: AbortSignal.timeout(60_000) });
    return group;
  };
  const writer = await join("orders", true);
  const readers = [await join("billing", true), await join("billing", false)] as const;

  for (const secret of [[OLD, NEW], [NEW, OLD], NEW])
    for (const group of [writer, ...readers]) await group.update({ secret });
  await writer.collection(Stock).set("apples", 3);
  for (const reader of readers) {
    const { details } = await refusalOf(reader.collection(Stock).set("apples", 0));
    match(details.reason, /role/);
    await reader.sync();
    deepEqual([details.rejected, reader.collection(Stock).get("apples"), reader.voters], [[0], 3, 1]);
  }

  const revoked = networks[2]?.peerId;
  const change = { require: { ...require, where: ({ id }: { id: PeerId }) => id !== revoked } };
  await Promise.all([writer.update(change), readers[0].update(change)]);
  await readers[1].when.offline();
  await writer.collection(Stock).set("apples", 4);
  await readers[0].sync();
  equal(readers[0].collection(Stock).get("apples"), 4);
  equal(readers[1].collection(Stock).get("apples"), 3);
});
