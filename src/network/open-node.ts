import { stat } from "node:fs/promises";
import { isNodeName } from "../discovery/index.ts";
import { type Env, hostName, memoryBytes, stderrLogger } from "../env/index.ts";
import { Identity } from "../identity/index.ts";
import { checkFinished, RestoreFolder } from "../operate/index.ts";
import { memoryStorageFactory, openDataDirectory, realFileSystem } from "../storage/index.ts";
import { tlsTransport } from "../transport/index.ts";
import { checkRuntime } from "./check-runtime.ts";
import { deploymentOf } from "./deployed.ts";
import { type Node, startNode, type World } from "./node.ts";
import type { CheckedOptions } from "./options.ts";
import { closeBeforeExit, warnOfPm2Settings } from "./process-manager-support.ts";
import { takeOver } from "./take-over-slot.ts";
import { slotsOf, warnOfForgottenBackups } from "./worker-slots.ts";

/**
 * The environment of a real process. Without a data directory the groups are in memory, and without an identity as well
 * the node is a new peer.
 */
async function realWorld(env: Env, { dataDir, identity: seed, slot }: CheckedOptions): Promise<World> {
  const host = hostName();
  const common = {
    env,
    transport: (options: Parameters<World["transport"]>[0]) =>
      tlsTransport({ ...options, shared: slot?.sharedAddress }),
    hostName: isNodeName(host) ? host : undefined,
    logger: stderrLogger(),
    memoryBytes,
  };
  if (dataDir === undefined) {
    const identity = Identity.fromSeed(seed ?? env.random.bytes(32));
    return { ...common, identity, storage: memoryStorageFactory(env), hasLastingIdentity: seed !== undefined };
  }
  const directory = await openDataDirectory(env, dataDir);
  try {
    await checkFinished(realFileSystem(), directory.path);
    const identity = Identity.fromSeed(await directory.loadOrCreateSecret());
    const { storage, disk } = directory;
    const stored = { storage, hasLastingIdentity: true, notes: directory.notes("voters"), disk, dataDir: directory };
    const backups = new RestoreFolder(realFileSystem(), directory.path, async (path) => (await stat(path)).mtimeMs);
    return { ...common, ...stored, backups, identity, close: () => directory.close() };
  } catch (error) {
    await directory.close();
    throw error;
  }
}

/** Starts a node on the real clock, network and disk. */
export async function openNode(env: Env, name: string, checked: CheckedOptions): Promise<Node> {
  const options = { ...checked, ...deploymentOf(checked) };
  checkRuntime(options.dataDir);
  warnOfPm2Settings(options);
  warnOfForgottenBackups(options);
  const slots = () => slotsOf(options);
  const node = await takeOver(env, options, slots, async (slot, mayBeTaken) => {
    const world = await realWorld(env, slot);
    // Starting a node may call a ticket issuer, which should not happen for each attempt.
    if (mayBeTaken) await checkPort(world, slot.listen);
    return startNode(name, slot, world);
  });
  if (options.workers !== undefined) closeBeforeExit(node);
  return node;
}

/**
 * Releases the world if the port is taken.
 *
 * @throws `address-in-use`, `bad-option`
 */
async function checkPort({ env, identity, close }: World, listen: string): Promise<void> {
  const transport = tlsTransport({ env, identity, listen });
  try {
    await transport.listen([], (connection) => connection.destroy());
  } catch (error) {
    await close?.();
    throw error;
  } finally {
    await transport.close();
  }
}
