/** Agreement on which commands threw, so that they take effect on no member. See `docs/internals/failed-commands.md`. */
export { CommandsInDoubt } from "./commands-in-doubt.ts";
export { FailureAgreement } from "./failure-agreement.ts";
export { FailureLog } from "./failure-log.ts";
export { HeldResults } from "./held-results.ts";
