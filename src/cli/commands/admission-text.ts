// The words on admissions that `mosaik status` and the page share.
import type { PictureAdmission } from "../../inspection/index.ts";

const NAMES_MAX = 3;

/** The tickets that admit a node. Undefined if no node with a rule admits it, and one objects. */
export function admittedText({ by, admittedAt, objections }: PictureAdmission): string | undefined {
  if (by.length > 0) return by.join(" and ");
  if (admittedAt > 0) return "a rule that asks for no ticket";
  return objections.length > 0 ? undefined : "no other node has judged it";
}

/** One sentence for each reason why a node is not admitted, and one if the node itself admits anybody. */
export function objectionTexts({ objections, hasRule }: PictureAdmission): readonly string[] {
  const texts = objections.map(({ isUndecided, reason, nodes }) => {
    const more = nodes.length - NAMES_MAX;
    const names = more > 1 ? `${nodes.slice(0, NAMES_MAX).join(", ")} and ${more} others` : nodes.join(", ");
    return `${isUndecided ? "not judged yet" : "not admitted"} at ${names}: ${reason}`;
  });
  return hasRule === false ? [...texts, "it has no rule of its own, so it asks nobody for a ticket"] : texts;
}
