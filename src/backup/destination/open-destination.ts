import { wrongUsage } from "../../terminal/index.ts";
import { BucketDestination } from "./bucket-destination.ts";
import { readBucketSettings } from "./bucket-settings.ts";
import type { Destination } from "./destination.ts";
import { FolderDestination } from "./folder-destination.ts";

export function isBucket(text: string): boolean {
  return /^s3:\/\//i.test(text);
}

/**
 * Checks the settings of a folder or of `s3://bucket/prefix`, without any I/O.
 *
 * @throws `CliFailure`
 */
export function openDestination(text: string, env: NodeJS.ProcessEnv, signal: AbortSignal): Destination {
  if (isBucket(text)) return new BucketDestination(readBucketSettings(text, env), signal);
  // A mistyped URL must not become a local folder, because the backups would then never leave the host.
  if (text === "" || /^(s3:|[a-z][a-z\d+.-]+:\/\/)/i.test(text))
    throw wrongUsage(
      "the destination must be a folder or s3://BUCKET/PREFIX: for another store, set MOSAIK_S3_ENDPOINT_URL",
    );
  return new FolderDestination(text, signal);
}
