// What a member with a free store reports while it may not form its group.
import type { PeerDirectory } from "../../discovery/index.ts";
import { LIMITS } from "../../env/index.ts";

const NAMED_MAX = 8;

function listOf(names: readonly string[]): string {
  const more = names.length > NAMED_MAX ? ` and ${names.length - NAMED_MAX} more` : "";
  return names.slice(0, NAMED_MAX).join(", ") + more;
}

export function noAnswerFrom(silent: readonly string[]): string {
  return `No answer from ${listOf(silent)}`;
}

/** @param asking - the members that are waiting, if this one is not */
export function awaitsAnswersText(
  group: string,
  { silent, isEndless }: { readonly silent: readonly string[]; readonly isEndless: boolean },
  asking: readonly string[],
  directory: Pick<PeerDirectory, "hasRelays" | "isClockAheadAt">,
): string {
  const start = `group \`${group}\` may already exist on another node, so`;
  if (silent.length === 0)
    return `${start} ${listOf(asking)} must first get answers, or has lost its store: see that node's problems`;
  const ahead = silent.filter((address) => directory.isClockAheadAt(address));
  if (ahead.length > 0)
    return `${start} this node waits for an answer from ${listOf(ahead)}, but rejects it because the clock there is ahead of ours: synchronize both clocks with NTP`;
  const when = directory.hasRelays ? "it is behind NAT or nothing runs there" : "nothing runs there";
  const fix = `if ${when}, remove it from \`bootstrap\` (MOSAIK_BOOTSTRAP) and restart this node`;
  if (isEndless)
    return `${start} this node does not form it without an answer from ${listOf(silent)}; make that reachable, or ${fix}`;
  const wait = `this node waits up to ${LIMITS.formingSilenceMs / 1_000} s for an answer from ${listOf(silent)}`;
  return `${start} ${wait}; check that those nodes are reachable, or remove dead addresses from \`bootstrap\``;
}

export function peerLostStoreText(group: string, peers: readonly string[]): string {
  const text = `this node forms no empty group \`${group}\`, because ${listOf(peers)} has lost its store: see that node's problems`;
  return `${text}. If that node will not return, restore a backup, or restart this node to start empty, without the group's data`;
}

export function neverFormsText(group: string, silent: readonly string[], hasBackup: boolean): string {
  const fix = hasBackup
    ? "restore its backup on a member that may"
    : "start the members that may, or make them reachable";
  const text = `this node has not found group \`${group}\`, and may not form it (\`formation\`): ${fix}`;
  return silent.length === 0 ? text : `${text}. ${noAnswerFrom(silent)}`;
}

/** @param mark - the file that remembers the loss. Undefined for a custom store */
export function storeLostText(group: string, mark: string | undefined, database: string | undefined): string {
  const cause = `this node's store of group \`${group}\` was damaged, and no reachable member has the group, so it does not start again empty`;
  const source = database === undefined ? "a backup" : `a backup, or with ${database} if that file is intact`;
  const empty = mark === undefined ? "restart the node" : `delete ${mark} and restart the node`;
  return `${cause}: start the members that have the data. If there are none, run \`mosaik restore\` with ${source}. To start empty instead, ${empty}`;
}

export function lostWithoutQuorumText(group: string, database: string | undefined): string {
  const cause = `this node's store of group \`${group}\` was damaged, and the members that still have the group have no leader: start the missing voters`;
  const newer = database === undefined ? "" : `, and ${database} may have more, so copy that file first`;
  const restore =
    "stop all nodes and observers, run `mosaik discard` on each, and then `mosaik restore` on one, which loses the writes since the backup";
  return `${cause}. Otherwise a recovery keeps only the survivor's writes${newer}. To restore instead, ${restore}`;
}

/** Appended while other nodes run without the group. */
export const NEW_GROUP_ADVICE =
  ". If a rolling deploy adds this group, name only the existing groups in the readiness probe (`/readyz?group=...`), and use the new one in a later deploy";

export function undecidedText(group: string): string {
  const cause = `the bootstrap addresses lead to two groups named \`${group}\`, so this member joins neither`;
  return `${cause}: resolve their split brain (\`rival\`), or remove the other cluster's address from \`bootstrap\``;
}
