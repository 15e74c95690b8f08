// Loaded on demand. An `import()` of the folder itself would keep all its exports in the bundle.
export { bareCredentials, evaluate } from "../discovery/index.ts";
