/**
 * JSON for every value that mosaik stores, as the CLI's `--typed` and the gateway use it. A value that plain JSON would
 * change becomes an object with one tag, such as `{"$bigint": "5"}`. This folder needs nothing from Node, and takes
 * linear time on any input.
 */

export { base64Of, bytesOf } from "./base64.ts";
export { exactNumber, hasInexactNumber } from "./exact-numbers.ts";
export { encodeAsPlainData } from "./plain-data.ts";
export { tagged, taggedBuiltIn, untagged } from "./tags.ts";
