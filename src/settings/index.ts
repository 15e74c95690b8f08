/**
 * Reads the `MOSAIK_*` environment variables, for both the CLI and `Network.fromEnv`.
 *
 * `import "mosaik"` does not load this folder, and this folder loads `mosaik/tickets` only if a variable needs it.
 */
export {
  blaming,
  claimsOf,
  HOW_TO_REQUIRE,
  HOW_TO_SHOW,
  readGiven,
  readKey,
  refuseWholeIssuer,
  tagsOf,
  ticketSources,
  ticketValidators,
} from "./ticket-settings.ts";
export { isWrongSetting, NodeSettings, type Variables } from "./variables.ts";
