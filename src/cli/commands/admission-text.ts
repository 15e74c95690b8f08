// Admission texts shared by `mosaik status` and the dashboard.
import type { AdmissionSummary } from "../../inspection/index.ts";

const NAMES_MAX = 3;

/** The tickets that admit a node. Undefined if no node with a rule admits it, and one objects. */
export function admittedText({ by, admittedAt, objections }: AdmissionSummary): string | undefined {
  if (by.length > 0) return by.join(" and ");
  if (admittedAt > 0) return "a rule that requires no ticket";
  return objections.length > 0 ? undefined : "not validated by any other node";
}

/** One sentence per reason why a node is not admitted, plus one if the node itself has no admission rule. */
export function objectionTexts({ objections, hasRule }: AdmissionSummary): readonly string[] {
  const texts = objections.map(({ isUndecided, reason, nodes }) => {
    const more = nodes.length - NAMES_MAX;
    const names = more > 1 ? `${nodes.slice(0, NAMES_MAX).join(", ")} and ${more} others` : nodes.join(", ");
    return `${isUndecided ? "not validated yet" : "not admitted"} at ${names}: ${reason}`;
  });
  return hasRule === false ? [...texts, "it has no `require`, so it admits peers without a ticket"] : texts;
}
