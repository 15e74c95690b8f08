/** Simulates the client of a backup over the network. */
import type { TicketSource } from "../../../src/discovery/index.ts";
import { hashBytes, Identity, idOfName, secretsOf } from "../../../src/identity/index.ts";
import { chooseBackupNode, InspectionClient, Surveyor } from "../../../src/inspection/index.ts";
import type { Sim } from "../../../src/sim/index.ts";
import type { Director } from "../../../src/sim/simulate.ts";
import { SEEDS } from "../../support/seeds.ts";
import { simulate } from "../../support/simulate.ts";

export const SECRET = "the secret of this network";

export interface ClientOptions {
  /** Default: `SECRET`. */
  readonly secret?: string | undefined;
  readonly groupSecrets?: readonly string[];
  readonly tickets?: TicketSource;
}

export type Connect = (options?: ClientOptions) => ReturnType<typeof connect>;

/** Runs a scenario whose clients know the address of the node `ada`. */
export async function withClients(scenario: (sim: Sim, connect: Connect) => Promise<void>): Promise<void> {
  const run = async (sim: Sim): Promise<void> => {
    const open: { close(): unknown }[] = [];
    await scenario(sim, (options) => connect(sim, open, { secret: SECRET, ...options }));
    for (const one of open) await one.close();
  };
  for (const seed of SEEDS) await simulate(run, { seed, seeds: 1 });
}

async function connect(sim: Sim, open: { close(): unknown }[], { secret, groupSecrets, tickets }: ClientOptions) {
  const { simulation } = sim as Director;
  const address = `10.9.9.${open.length + 1}:1`;
  const env = simulation.world.env(address);
  const identity = Identity.fromSeed(hashBytes(address));
  const transport = simulation.wire.transport({ env, identity, address });
  const ada = simulation.node("ada");
  const network = ada.network.id;
  const inspector = new InspectionClient({ env, identity, transport, network, secrets: secretsOf(secret) });
  open.push(inspector);
  if (tickets !== undefined) await inspector.present([tickets]);
  const surveyor = new Surveyor({ env, inspector, addresses: [ada.address], graceMs: 3_000, timeoutMs: 5_000 });
  const { signal } = new AbortController();
  return {
    id: identity.peerId,
    /** Opens a link for single steps, in any order. */
    link: () => inspector.visit(undefined, [ada.address], signal),
    async choose(group?: string) {
      const options = { env, signal, groupSecrets: secretsOf(groupSecrets), timeoutMs: 60_000 };
      const node = await chooseBackupNode(
        surveyor,
        group === undefined ? undefined : idOfName(network, group),
        options,
      );
      open.push(node.backup);
      return node;
    },
  };
}

export async function bytesOf(chunks: AsyncIterable<Uint8Array>): Promise<Buffer> {
  const all: Uint8Array[] = [];
  for await (const chunk of chunks) all.push(chunk);
  return Buffer.concat(all);
}
