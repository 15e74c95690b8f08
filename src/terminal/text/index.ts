/** Prints text safely. The dashboard's page bundles this folder, so it imports nothing from Node. */
export { jsonText, Output, oneLine, plainText } from "./output.ts";
export { shellWord } from "./shell-quoting.ts";
