// Written against version 0.3.0. Later versions must compile and run it unchanged.
// It needs a LAN, a relay and a TDX guest, so it is only compiled.
import { Network } from "mosaik";
import { type CollateralSource, ownMeasurements, tdxTicket, tdxValidator } from "mosaik/tdx";

export function startOnLan(secret: string): Promise<Network> {
  return Network.create("shop", { secret, bootstrap: "mdns" });
}

export function startRelay(secret: string): Promise<Network> {
  return Network.create("shop", { secret, listen: "0.0.0.0:7000", relay: true });
}

export async function startGuest(secret: string, collateral: CollateralSource): Promise<Network> {
  const accept = await ownMeasurements();
  if (accept === undefined) throw new Error("not a TDX guest");
  return Network.create("shop", {
    secret,
    tickets: tdxTicket({ expiresInMs: 3_600_000 }),
    require: { ticket: tdxValidator({ accept, collateral, status: ["UpToDate"], maxAgeMs: 3_600_000 }) },
  });
}
