import type { ShutdownOptions } from "./shutdown.ts";

/**
 * How the library's own state machines adapt a member. Applications cannot pass these. What concerns only commands is
 * in `MachineRuntime`.
 */
export type MemberHooks = Pick<ShutdownOptions, "aroundLeave">;
