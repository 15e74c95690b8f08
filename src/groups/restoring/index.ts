/** Exports the state of a group, and starts a new incarnation from such a backup. */
export { checkExport, exportState, isImported, readImport, snapshotRefused, writeImport } from "./export.ts";
export { drawIncarnation, mayRaiseTerms, writeNewIncarnation } from "./new-incarnation.ts";
export { Restore } from "./restore.ts";
