import { NodeSettings } from "../settings/index.ts";
import { type CheckedOptions, listensOnLoopback } from "./options.ts";

/**
 * A node is deployed if it runs in production, or if other hosts can reach it. It must then make some choices that a
 * node in development may leave to a default.
 *
 * @param nodeEnv - the value of NODE_ENV
 */
export function isDeployed(options: Pick<CheckedOptions, "listen">, nodeEnv: string | undefined): boolean {
  // `docker run --env-file` and `set` on Windows keep quotes and spaces as part of the value.
  return /^\s*(["']?)production\1\s*$/i.test(nodeEnv ?? "") || !listensOnLoopback(options);
}

/**
 * Reads the variables that every real node follows. NODE_ENV and MOSAIK_DATA_DIR can make a node need a storage, so the
 * environment must be able to supply one too.
 *
 * @throws `bad-option`
 */
export function deploymentOf(
  options: CheckedOptions,
): Pick<CheckedOptions, "isDeployed" | "ignoresDataDir" | "storage" | "acceptHistory"> {
  const settings = new NodeSettings();
  return {
    isDeployed: isDeployed(options, settings.given("NODE_ENV")?.text),
    ignoresDataDir: options.dataDir === undefined && settings.given("MOSAIK_DATA_DIR") !== undefined,
    storage: options.storage ?? (options.dataDir === undefined ? settings.parseStorage() : undefined),
    acceptHistory: settings.parseAcceptHistory(),
  };
}
