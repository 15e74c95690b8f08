import { startOf } from "../../groups/index.ts";
import type { IncarnationId } from "../../storage/index.ts";
import type { ManifestGroup } from "./manifest.ts";

type Position = Pick<ManifestGroup, "name" | "position" | "onDisk" | "incarnation">;
type Positions = { readonly groups: readonly Position[] };

/** Names the groups on disk whose position has fallen between two backups, as after a restart with an empty volume. */
export function fallenGroups(earlier: Positions, later: Positions): string[] {
  return earlier.groups.flatMap((group) => {
    const next = later.groups.find(({ name }) => name === group.name);
    // The earlier backup decides, because a service that has lost its data directory may now run in memory.
    return next !== undefined && hasFallen(group, next) && (group.onDisk ?? next.onDisk ?? true) ? [group.name] : [];
  });
}

/** A group that formed again empty has fallen to 0, even if it has passed its old position since. */
function hasFallen(earlier: Position, { position, incarnation }: Position): boolean {
  if (position < earlier.position) return true;
  if (earlier.position === 0 || earlier.incarnation === undefined || incarnation === undefined) return false;
  return incarnation !== earlier.incarnation && startOf(incarnation as IncarnationId).position === 0;
}
