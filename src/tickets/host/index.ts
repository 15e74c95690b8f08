/** What `tdx` needs to fetch public documents. */
export { fieldAt, parseJsonObject } from "../values.ts";
export type { HttpAnswer } from "./https.ts";
export { getThroughProxy } from "./proxy.ts";
