// Separate from the handle, so that `import "mosaik"` does not load the code of a member.
import type { Env, Logger } from "../../env/index.ts";
import type { AnyMachine } from "../machine/types.ts";
import type { GroupMember } from "../member/group-member.ts";
import type { Group } from "./types.ts";

type InternalCalls<M extends AnyMachine = AnyMachine> = Pick<Group<M>, "execute" | "feed" | "query">;

export interface GroupInternals {
  readonly env: Env;
  readonly member: GroupMember;
  readonly logger: Logger;
  readonly handle: object;
  readonly calls: InternalCalls;
}

// A handle may come from another copy of the package.
export const INTERNALS = Symbol.for("mosaik.group-handle/1");

/**
 * An option of `execute` for a command that a full queue waits for. It may emit up to twice `maxOutboxBytes`, or
 * neither the queue nor the outbox could ever drain.
 */
export const DRAINS_QUEUE = Symbol.for("mosaik.drains-queue/1");

/** Undefined if the value is not the handle of a group. */
export function groupInternalsOf(group: unknown): GroupInternals | undefined {
  return Object(group)[INTERNALS];
}

/**
 * The methods for the library's own work. They do not count as the application's calls, and do not validate their
 * options. A wrapper around a handle is never bypassed.
 */
export function internalCallsOf<M extends AnyMachine>(group: Group<M>): InternalCalls<M> {
  const internals = groupInternalsOf(group);
  return internals?.handle === group ? (internals.calls as InternalCalls<M>) : group;
}
