/** The fields of a `statfs` result that give the free space. Only newer versions of Node have `frsize`. */
type VolumeStats = Readonly<{ bavail: number; blocks: number; bsize: number; frsize?: number }>;

/** The disk space available to this user. Undefined on the user-space file systems that report only zeros. */
export function freeBytesOf({ bavail, blocks, bsize, frsize }: VolumeStats): number | undefined {
  // Blocks are counted in `frsize`. On virtiofs, as in Docker Desktop, `bsize` is 256 times as large
  // (nodejs/node#62277).
  return blocks > 0 ? bavail * (frsize || bsize) : undefined;
}

/** The disk space that files take. */
export function usedBytesOf(stats: VolumeStats & { readonly bfree: number }): number | undefined {
  return freeBytesOf({ ...stats, bavail: stats.blocks - stats.bfree });
}
