/**
 * Reads the `MOSAIK_*` environment variables, for both the CLI and `Network.fromEnv`.
 *
 * `import "mosaik"` does not load this folder, and this folder loads `mosaik/tickets` only if a variable needs it.
 *
 * A node warns about quotes that an environment file left around a value. They are ignored around addresses, switches,
 * numbers, zones, claims and the paths of files, but count as part of a tag or name. In `MOSAIK_DATA_DIR`, they are
 * ignored only on Windows.
 */
export { readGiven, readKey } from "./key-files.ts";
export { runProgram } from "./run-program.ts";
export {
  claimsOf,
  commandLineOf,
  HOW_TO_REQUIRE,
  HOW_TO_SHOW,
  tagsOf,
  ticketSources,
  ticketValidators,
} from "./ticket-settings.ts";
export { isOn, isWrongSetting, NodeSettings, type Variables, withSettingNames, wrongSetting } from "./variables.ts";
