/** What `tdx` needs to fetch public documents, and to check options and times. */
export { CLOCK_TOLERANCE_MS, checkDuration, fieldAt, parseJsonObject } from "../validation-helpers.ts";
export type { HttpAnswer } from "./https.ts";
export { getThroughProxy } from "./proxy.ts";
