import type { RolePermissionsOptions } from "../peers/role-permissions.ts";
import type { ShutdownOptions } from "./shutdown.ts";

/** How the library's own state machines adapt a member. Applications cannot pass these. */
export interface MemberHooks extends Pick<RolePermissionsOptions, "isUpkeep">, Pick<ShutdownOptions, "aroundLeave"> {
  /** True for commands that may use the proposer's reserve when its window is full. */
  readonly mayUseReserve?: ((command: unknown) => boolean) | undefined;
}
