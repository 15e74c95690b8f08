// Written against version 0.2.0. Later versions must compile and run it unchanged.
import { rejects } from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { defineMap, Network, type NetworkOptions, type TicketValidator, UniqueId } from "mosaik";
import {
  certificateTicket,
  certificateValidator,
  issueJwt,
  jwtTicket,
  jwtValidator,
  kubernetesTicket,
  TicketObjection,
} from "mosaik/tickets";

const key = randomBytes(32);
const secret = randomBytes(16).toString("hex");

function start(role: string, bootstrap: readonly string[] = []): Promise<Network> {
  return Network.create("shop", {
    ...{ listen: "127.0.0.1:0", secret, bootstrap, logger: false },
    tickets: (peer) => issueJwt({ key, peer, expiresInMs: 600_000, issuer: "shop", claims: { role } }),
    require: { ticket: jwtValidator({ keys: key, issuer: "shop" }) },
  });
}

const Prices = defineMap<string, number>("prices");
const require = { write: { ticket: jwtValidator({ keys: key, claims: { role: "writer" } }) } };
const writer = await start("writer");
const reader = await start("reader", writer.status().addresses);
await writer.collections.join("prices", { expect: 1, require }).collection(Prices).set("tea", 3);
const observer = reader.collections.join("prices", { leadership: "observer", require });
await observer.sync();
await rejects(observer.collection(Prices).set("tea", 0), { code: "not-allowed", outcome: "not-applied" });
await writer.update({ secret: [secret, randomBytes(16).toString("hex")] });
console.log(observer.collection(Prices).get("tea"), writer.inspect().secrets.count);
await reader.close();
await writer.close();

/** These need files or an issuer, so they are only compiled. */
export function otherIssuers(token: string): NetworkOptions {
  const custom: TicketValidator = {
    class: UniqueId.from("badge"),
    validate(ticket, peer) {
      if (ticket.data.length === 0) throw new TicketObjection(`${peer.id} has no badge`, { isUndecided: false });
      return ticket.expires;
    },
  };
  return {
    tickets: [
      jwtTicket(token),
      kubernetesTicket({ expiresInMs: 600_000 }),
      certificateTicket({ certificate: "tls.crt", key: "tls.key" }),
    ],
    require: { ticket: [custom, certificateValidator({ roots: "ca.crt", names: ["spiffe://shop/orders"] })] },
  };
}
