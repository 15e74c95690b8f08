// What follows if a replay does not match the saved state, or a digest in the log. See `history-guard.ts`.
import type { Index } from "../../raft/index.ts";
import type { IncarnationId } from "../../storage/index.ts";
import type { MemberContext } from "../context/member-context.ts";
import type { DigestRecord } from "../log/digest-record.ts";
import { digestOfText } from "../replica/content-digest.ts";
import { changedStateFields, haveEffectsChanged } from "../replica/field-digests.ts";
import type { Replica } from "../replica/replica.ts";

type Acceptance = Pick<MemberContext, "acceptHistory">;

const NAMES_SHOWN_MAX = 3;
const KEEP_OLD_BEHAVIOR = "increase `version`, and keep the old behavior while `context.version` is lower";
const CAUSES = "A command has changed or is not deterministic, or a query changes the state.";

export const TAKEOVER_PENDING = "the group continues from the state of one member, which this member does not have yet";
export const CONTINUED = "The group continues from the state of one member, and this build applies to new commands";
export const COPIED: string = `This member has copied the state of a running member, so this build applies only to new commands. To change a command, ${KEEP_OLD_BEHAVIOR}`;

/** True if the record is of the state's position, and was written for the same shape. */
export function describesState({ position, isPlain, shapeVersion }: DigestRecord, replica: Replica): boolean {
  const isPlainNow = replica.machine.plainState !== undefined;
  return position === replica.position && isPlain === isPlainNow && shapeVersion === replica.shapeVersion;
}

/** The number that accepts a change of this group's history. Each takeover changes it, so it accepts only one. */
export function acceptanceNumber(incarnation: IncarnationId | undefined, takeoverIndex: Index): number {
  return 1 + (digestOfText(`${incarnation}/${takeoverIndex}`) % 999_999_999);
}

export function isAccepted({ acceptHistory }: Acceptance, number: number): boolean {
  return acceptHistory?.includes(number) === true;
}

/** True if a replay must match this record. */
export function isBinding(record: DigestRecord): boolean {
  return record.series !== undefined;
}

/**
 * True if the state must not be used. A custom snapshot may vary for the same state, so only its messages and timers
 * count.
 *
 * @param replayed - the digests of `replica`
 */
export function isCertainChange(record: DigestRecord, replayed: DigestRecord, replica: Replica): boolean {
  if (!isBinding(record)) return false;
  if (haveEffectsChanged(record, replayed)) return true;
  return record.isPlain && changedStateFields(record, replayed, replica.plainFields.current) !== undefined;
}

/** The error for a build without a new migration whose `state()` has both lost and gained a name. */
export function renameIn(previous: readonly string[], current: readonly string[]): string | undefined {
  const lost = previous.find((name) => !current.includes(name));
  const gained = current.find((name) => !previous.includes(name));
  return lost === undefined || gained === undefined ? undefined : renameText(gained, `\`${lost}\``);
}

export function renameText(gained: string, lost = "a field of the previous build"): string {
  return (
    `\`state()\` has gained \`${gained}\`, and no longer has ${lost}. No data was deleted. ` +
    "To roll back, start the previous build. Then increase `version`, and move or delete the value in `migrations`"
  );
}

/** For a member that has no state from the previous build. */
export function haltText(difference: string, number: number): string {
  return (
    `${difference}. ${CAUSES} No data was deleted. ` +
    `To roll back, start the previous build. To change a command, ${KEEP_OLD_BEHAVIOR}. ` +
    `To accept the new state, restart all members together with MOSAIK_ACCEPT_HISTORY=${number}. ` +
    "To start afresh in development, stop the process and delete its `dataDir`"
  );
}

/** For a member that waits for a takeover. */
export function waitText(difference: string, number: number): string {
  return (
    `${difference}, so this member waits. ${CAUSES} No data was deleted. ` +
    `Either roll back, and then ${KEEP_OLD_BEHAVIOR}, or restart all members together with this build, which then applies only to new commands. ` +
    `If they still wait after that, restart them with MOSAIK_ACCEPT_HISTORY=${number}`
  );
}

export function savedDifferenceText(path: string): string {
  return `replaying the log gave a different state in \`${path}\` than this member had when it stopped`;
}

/** For a member that keeps serving. */
export function reportText(record: DigestRecord, fields: readonly string[]): string {
  const unless = record.isPlain ? "" : ", unless only the snapshot's layout has";
  return (
    `${differenceText(record, fields)}, so acknowledged writes may have changed${unless}. ` +
    `A rollback helps only until the next snapshot, and also replays the commands since the deploy. To change a command, ${KEEP_OLD_BEHAVIOR}`
  );
}

export function differenceText({ position, isPlain }: DigestRecord, fields: readonly string[]): string {
  const names = fields.slice(0, NAMES_SHOWN_MAX).map((name) => `\`${name}\``);
  if (fields.length > names.length) names.push(`and ${fields.length - names.length} more`);
  const what = names.length > 0 ? `state in ${names.join(", ")}` : isPlain ? "state" : "snapshot";
  return `replaying the log gave a different ${what} than the group had at position ${position}`;
}
