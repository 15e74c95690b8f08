/** Prints text safely. The dashboard's page bundles this folder, so it imports nothing from Node. */
export { jsonText, Output, oneLine, plainText, type TextWriter } from "./output.ts";
export { shellOptions, shellQuoted, shellWord } from "./shell-quoting.ts";
