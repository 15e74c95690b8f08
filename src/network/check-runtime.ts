import { fdatasyncSync } from "node:fs";
import { TLSSocket } from "node:tls";
import { mosaikError } from "../env/index.ts";

/** No process has this file descriptor, so syncing it touches no file. */
const UNUSED_DESCRIPTOR = 2 ** 31 - 1;

/**
 * Rejects a runtime in which the node would start, and then crash at its first connection or write. It tests
 * capabilities instead of names, so a runtime works as soon as it gains them.
 *
 * @throws `unsupported-runtime`, `storage-failed`
 */
export function checkRuntime(dataDir: string | undefined): void {
  if (typeof TLSSocket.prototype.exportKeyingMaterial !== "function") {
    const { deno } = process.versions;
    const runtime = deno === undefined ? "this runtime" : `Deno ${deno}`;
    const reason = "its `node:tls` lacks `exportKeyingMaterial`, which nodes need to authenticate each other";
    throw mosaikError("unsupported-runtime", `mosaik cannot run on ${runtime}, because ${reason}: use Node.js or Bun`);
  }
  if (process.permission === undefined) return;
  if (isNetworkDenied())
    throw mosaikError("unsupported-runtime", "Node's permission model denies network access: add `--allow-net`");
  if (dataDir !== undefined && isSyncDenied()) {
    const reason = "Node's permission model disables `fsync`, so writes would not survive a power failure";
    const fix = "run without `--permission` (`--experimental-permission` on Node 20), or without `dataDir`";
    throw mosaikError("storage-failed", `the data directory cannot be used, because ${reason}: ${fix}`, {
      details: { path: dataDir },
    });
  }
}

/** Versions without `--allow-net` do not restrict the network, and `--permission-audit` only reports. */
function isNetworkDenied(): boolean {
  const isAudit = [...process.execArgv, process.env["NODE_OPTIONS"]].join(" ").includes("--permission-audit");
  return process.allowedNodeEnvironmentFlags.has("--allow-net") && !isAudit && !process.permission.has("net");
}

function isSyncDenied(): boolean {
  try {
    fdatasyncSync(UNUSED_DESCRIPTOR);
    return false;
  } catch (cause) {
    return (cause as NodeJS.ErrnoException).code === "ERR_ACCESS_DENIED";
  }
}
