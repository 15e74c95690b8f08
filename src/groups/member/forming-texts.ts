// What a member with a free store reports while it may not form its group.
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
export function awaitsAnswersText(group: string, silent: readonly string[], asking: readonly string[]): string {
  const start = `group \`${group}\` may already exist on another node, so`;
  if (silent.length === 0) return `${start} ${listOf(asking)} must first wait for answers: see that node's problems`;
  const wait = `this node waits up to ${LIMITS.formingSilenceMs / 1_000} s for an answer from ${listOf(silent)}`;
  return `${start} ${wait}; check that those nodes are reachable, or remove dead addresses from \`bootstrap\``;
}

export function neverFormsText(group: string, silent: readonly string[], hasBackup: boolean): string {
  const fix = hasBackup
    ? "restore its backup on a member that may"
    : "start the members that may, or make them reachable";
  const text = `this node has not found group \`${group}\`, and may not form it (\`formation\`): ${fix}`;
  return silent.length === 0 ? text : `${text}. ${noAnswerFrom(silent)}`;
}

export function undecidedText(group: string): string {
  const cause = `the bootstrap addresses lead to two groups named \`${group}\`, so this member joins neither`;
  return `${cause}: resolve their split brain (\`rival\`), or remove the other cluster's address from \`bootstrap\``;
}
