import type { DatabaseAnswers, Rows } from "./protocol.ts";

const ACKNOWLEDGED_PER_MINUTE_MIN = 200;

export interface DatabaseFindings {
  /** The outcome of each insert, by the id of its row. */
  readonly inserts: readonly DatabaseAnswers["insert-row"][];
  readonly reads: readonly { readonly count: number; readonly acknowledgedBefore: number }[];
  /** What each member holds at the end. Undefined if it did not answer. */
  readonly members: readonly (Rows | undefined)[];
  /** What a backup from the end restores. Undefined if that failed. */
  readonly restored: Rows | undefined;
}

export interface DatabaseVerdict {
  readonly wrong: readonly string[];
  /** Why the run shows too little. */
  readonly thin: readonly string[];
}

export function countsOfDatabase({ inserts, reads }: DatabaseFindings) {
  const count = (wanted: string): number => inserts.filter((outcome) => outcome === wanted).length;
  return { ok: count("ok"), fail: count("fail"), unknown: count("unknown"), reads: reads.length };
}

export function judgeDatabase(findings: DatabaseFindings, minutes: number): DatabaseVerdict {
  const { inserts, reads, members, restored } = findings;
  const [first] = members;
  const wrong = first === undefined ? [] : wrongRows(inserts, first);
  for (const [number, member] of members.entries()) {
    if (member?.integrity !== "ok") wrong.push(`the file of member ${number} is ${member?.integrity ?? "unreadable"}`);
    else if (String(member.rows) !== String(first?.rows)) wrong.push(`member ${number} has different rows`);
  }
  if (restored?.integrity !== "ok") wrong.push(`the restored backup is ${restored?.integrity ?? "unreadable"}`);
  else if (String(restored.rows) !== String(first?.rows)) wrong.push("the restored backup has different rows");
  for (const { count, acknowledgedBefore } of reads)
    if (count < acknowledgedBefore) wrong.push(`a strong read saw ${count} of ${acknowledgedBefore} acknowledged rows`);
  const { ok } = countsOfDatabase(findings);
  const isThin = minutes >= 1 && ok < ACKNOWLEDGED_PER_MINUTE_MIN * minutes;
  return { wrong, thin: isThin ? [`${ok} rows in ${minutes} min were acknowledged`] : [] };
}

function wrongRows(inserts: DatabaseFindings["inserts"], { rows }: Rows): string[] {
  const counts = new Map<number, number>();
  for (const [id] of rows) counts.set(id, (counts.get(id) ?? 0) + 1);
  return inserts.flatMap((outcome, id) => {
    if (typeof outcome === "object") return [`the insert of row ${id} failed with ${outcome.unexpected}`];
    const count = counts.get(id) ?? 0;
    const isRight = outcome === "unknown" ? count <= 1 : count === Number(outcome === "ok");
    return isRight ? [] : [`row ${id} is there ${count} times, and its outcome was ${outcome}`];
  });
}
