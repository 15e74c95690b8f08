// Loaded on demand. An `import()` of the folder itself would keep all its exports in the bundle.
export { bareCredentials, judge } from "../discovery/index.ts";
