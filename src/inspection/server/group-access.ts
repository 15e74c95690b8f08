/** Decides which hidden groups the status of an inspection client shows: those that it could join as an observer. */
import { timingSafeEqual } from "node:crypto";
import type { PeerVerdict } from "../../discovery/index.ts";
import type { JoinedMember } from "../../groups/index.ts";
import type { Secret } from "../../identity/index.ts";
import { exportedForAnyGroup } from "../frames.ts";
import type { InspectorLink } from "./answer-collection-read.ts";

/**
 * The hidden groups that one answer shows. It is checked again for each question, so a client loses a group with its
 * ticket or its secret.
 */
export type GroupAccess = ReadonlySet<JoinedMember["member"]>;

export const NO_ACCESS: GroupAccess = new Set();

export function isShown({ isHidden, member }: JoinedMember, access: GroupAccess): boolean {
  return !isHidden || access.has(member);
}

/** Resolves once the groups' rules have evaluated the client's tickets, or after `LIMITS.evaluateMsMax`. */
export async function awaitVerdicts(members: readonly JoinedMember[], { shown }: InspectorLink): Promise<void> {
  await Promise.all(members.map((joined) => joined.decide(shown, "member")));
}

/**
 * A group whose rule has not decided stays hidden, because a slow validator must not cost the client the node's whole
 * report.
 */
export function accessOf(
  members: readonly JoinedMember[],
  { link, shown }: InspectorLink,
  proofs: readonly Uint8Array[],
): GroupAccess {
  const exported = exportedForAnyGroup(link);
  // `Secret.verify` would hash again for each proof.
  const isProved = (secret: Secret): boolean =>
    Array.from({ length: secret.formCount }, (_, form) => secret.prove(link.remoteId, exported, form)).some(
      (expected) => proofs.some((proof) => timingSafeEqual(proof, expected)),
    );
  const mayObserve = (joined: JoinedMember): boolean =>
    (joined.secrets.length === 0 || joined.secrets.some(isProved)) && isAdmitted(joined.decide(shown, "member"));
  return new Set(members.filter((joined) => joined.isHidden && mayObserve(joined)).map(({ member }) => member));
}

function isAdmitted(verdict: PeerVerdict | Promise<PeerVerdict>): boolean {
  return "type" in verdict && verdict.type === "admitted";
}
