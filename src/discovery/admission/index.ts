/** Admission: which peers fit a rule. */
export { type RuleWatch, RuleWatches, type RuleWatchOptions } from "./rule-watches.ts";
export type { Credentials, Standing } from "./verdict.ts";
