import { createPrivateKey, createPublicKey } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { VirtualWorld } from "../../../src/env/index.ts";
import { hashBytes } from "../../../src/identity/index.ts";
import { certificateTicket, certificateValidator, issueJwt, jwtValidator } from "../../../src/tickets/index.ts";
import { PEER } from "../../support/access/verdicts.ts";
import { fromHex, hex } from "../recordings.ts";

/** Generated for the recording and used nowhere else. The key is Ed25519, whose signatures are deterministic. */
export interface Credentials {
  readonly root: string;
  readonly chain: string;
  /** PKCS #8, in hex. */
  readonly throwawayKey: string;
}

const SHARED_KEY = hashBytes("a throwaway signing key");
const CLAIMS = { issuer: "shop", subject: "orders", audience: "cluster", claims: { role: "writer" } };
const keyOf = ({ throwawayKey }: Credentials) =>
  createPrivateKey({ key: Buffer.from(fromHex(throwawayKey)), format: "der", type: "pkcs8" });

/** Runs on the simulator's clock, which starts at 2026-01-01, so that no ticket depends on today's date. */
export function onVirtualTime<T>(afterMs: number, run: () => T | Promise<T>): Promise<T> {
  const world = new VirtualWorld({ seed: 1, virtualMsMax: afterMs + 1 });
  return world.run(async () => {
    await new Promise<void>((resolve) => world.env("ada").after(afterMs, resolve));
    return run();
  });
}

/** Issues one ticket of each kind, valid for an hour. */
export async function issueTickets(credentials: Credentials): Promise<Record<string, { class: string; data: string }>> {
  const folder = mkdtempSync(join(tmpdir(), "mosaik-released-"));
  try {
    const key = keyOf(credentials);
    const files = { certificate: join(folder, "tls.crt"), key: join(folder, "tls.key") };
    writeFileSync(files.certificate, credentials.chain);
    writeFileSync(files.key, key.export({ type: "pkcs8", format: "pem" }));
    const common = { peer: PEER.id, expiresInMs: 3_600_000 };
    const tickets = await onVirtualTime(0, async () => ({
      "HS256 token": issueJwt({ ...common, key: SHARED_KEY }),
      "EdDSA token": issueJwt({ ...common, ...CLAIMS, key }),
      certificate: await certificateTicket(files)(PEER.id),
    }));
    return Object.fromEntries(
      Object.entries(tickets).map(([name, ticket]) => [name, { class: ticket.class, data: hex(ticket.data) }]),
    );
  } finally {
    rmSync(folder, { recursive: true });
  }
}

export function validatorsOf(credentials: Credentials) {
  return {
    "HS256 token": jwtValidator({ keys: SHARED_KEY }),
    "EdDSA token": jwtValidator({ ...CLAIMS, keys: createPublicKey(keyOf(credentials)) }),
    certificate: certificateValidator({ roots: credentials.root, names: "spiffe://shop/orders" }),
  };
}
