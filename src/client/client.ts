import type { LeaseOptions } from "../collections/index.ts";
import { badOption, type OneOrMore } from "../env/index.ts";
import { checkOptions, isObject, TIMEOUT_MS } from "./checks.ts";
import { openCollection, openMachine } from "./collection.ts";
import { ClientConnection } from "./connection.ts";
import { Gateways } from "./gateways.ts";
import { handleOf } from "./handle.ts";
import { publicMethod } from "./methods.ts";
import { PortableReadTracker } from "./portable-tracker.ts";
import type { Fetch } from "./replies.ts";
import type { TrackingEnv } from "./tracker.ts";
import { transact } from "./transaction.ts";
import type { GatewayClient, GatewayClientOptions, RemoteOn } from "./types.ts";

/** `connect`, with the platform passed in. */
export function openClient(
  env: TrackingEnv,
  url: OneOrMore<string>,
  options: GatewayClientOptions,
  defaultFetch?: Fetch,
): GatewayClient {
  if (!isObject(options as unknown)) throw badOption("options", "must be an object: write `connect(url, { token })`");
  checkOptions(options, { token: true, timeoutMs: TIMEOUT_MS, consistency: true, fetch: "function" });
  if (![undefined, "strong", "weak"].includes(options.consistency))
    throw badOption("consistency", `must be "strong" or "weak", got "${String(options.consistency)}"`);
  const gateways = new Gateways(env, url, options.token, options.fetch ?? (defaultFetch as Fetch));
  const connection = new ClientConnection(env, gateways, env.tracker ?? new PortableReadTracker(), options);
  let onClosed: (value?: undefined) => void;
  const closed = new Promise<undefined>((resolve) => {
    onClosed = resolve;
  });
  return {
    ...handleOf(env, closed, (signal) => connection.close(signal).then(() => onClosed())),
    collection: (definition: unknown) => openCollection(connection, nameOf(definition), definition),
    machine: (group: string) => openMachine(connection, nameOf(group)),
    transaction: publicMethod((run: (on: RemoteOn) => unknown, given?: LeaseOptions) =>
      transact(connection, run, given),
    ),
  } as GatewayClient;
}

function nameOf(definition: unknown): string {
  const name = (definition as { name?: unknown })?.name ?? definition;
  if (typeof name === "string" && name) return name;
  throw badOption("name", "must be a string or a definition");
}
