// What follows if a replay does not match a digest in the log. See `replay-check.ts`.
import type { MemberContext } from "../context/member-context.ts";
import type { DigestRecord } from "../log/digest-record.ts";
import { changedStateFields, haveEffectsChanged } from "../replica/field-digests.ts";
import type { Replica } from "../replica/replica.ts";

type Acceptance = Pick<MemberContext, "acceptHistory">;

const NAMES_SHOWN_MAX = 3;
const KEEP_OLD_BEHAVIOR = "increase `version`, and keep the old behavior while `context.version` is lower";

/** True if the record is of the state's position, and was written for the same shape. */
export function describesState({ position, isPlain, shapeVersion }: DigestRecord, replica: Replica): boolean {
  const isPlainNow = replica.machine.plainState !== undefined;
  return position === replica.position && isPlain === isPlainNow && shapeVersion === replica.shapeVersion;
}

export function isAccepted({ series }: DigestRecord, { acceptHistory }: Acceptance): boolean {
  return series !== undefined && series === acceptHistory;
}

/** True if a replay must match this record. */
export function isBinding(record: DigestRecord, context: Acceptance): boolean {
  return record.series !== undefined && !isAccepted(record, context);
}

/**
 * True if the state must not be used. A custom snapshot may vary for the same state, so only its messages and timers
 * count.
 *
 * @param replayed - the digests of `replica`
 */
export function mustHalt(record: DigestRecord, replayed: DigestRecord, replica: Replica, context: Acceptance): boolean {
  if (!isBinding(record, context)) return false;
  if (haveEffectsChanged(record, replayed)) return true;
  return record.isPlain && changedStateFields(record, replayed, replica.plainFields.current) !== undefined;
}

/** For a state that must not be used. */
export function haltText(record: DigestRecord, fields: readonly string[]): string {
  return (
    `${differenceText(record, fields)}, so a command has changed or is not deterministic, or a query changes the state. No data was deleted. ` +
    `To roll back, start the previous build. To change a command, ${KEEP_OLD_BEHAVIOR}. ` +
    `To accept the new state, pass \`acceptHistory: ${record.series}\` to \`join\` on all members. ` +
    "To start afresh in development, stop the process and delete its `dataDir`"
  );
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
