import type { MemberId } from "../../raft/index.ts";
import type { IncarnationId } from "../../storage/index.ts";
import type { MemberContext } from "../context/member-context.ts";
import type { MemberHistory } from "./member-history.ts";
import { possibleVoters, type Zones } from "./zone-rule.ts";

interface Membership {
  readonly self: MemberId;
  readonly incarnation: IncarnationId;
  readonly voters: readonly MemberId[];
  readonly duties: { readonly history: Pick<MemberHistory, "isVolatile" | "zonesOf">; readonly floor: number };
}

/**
 * The zones of this member and of the possible voters. A voter that is down counts with the zone that it last reported,
 * if this member has seen it.
 */
export function zonesOf(
  { connections, roles, zone }: Pick<MemberContext, "connections" | "roles" | "zone">,
  { self, incarnation, voters, duties: { history, floor } }: Membership,
): Zones {
  const learners = connections.all
    .filter((connection) => connection.status.incarnation === incarnation && roles.mayVote(connection))
    .map(({ member }) => member)
    .filter((member) => !voters.includes(member));
  const volatile = new Set([...voters, ...learners].filter((member) => history.isVolatile(member)));
  return history.zonesOf(possibleVoters({ voters, floor, volatile }, learners)).set(self, zone);
}
