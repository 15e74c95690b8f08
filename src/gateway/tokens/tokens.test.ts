import { equal, throws } from "node:assert/strict";
import { test } from "node:test";
import { tokenCheck } from "./index.ts";

test("a placeholder or a path is rejected as the token, except during a rotation", () => {
  for (const old of [`\${GATEWAY_TOKEN}`, '"/run/secrets/token"']) {
    throws(() => tokenCheck(old), { code: "bad-option", message: /looks like a (placeholder|path)/ });
    equal(tokenCheck([old, "another-token-that-works"])(old), true);
  }
});

test("only a whole token matches, whatever its length", () => {
  for (const length of [16, 252, 253, 256, 1_000]) {
    const token = "t".repeat(length);
    const isKnown = tokenCheck([token, "another-token-that-works"]);
    for (const end of ["t", "\0", "\xff", "€", "😀", token]) equal(isKnown(token + end), false);
    equal(isKnown(token), true);
    for (const given of ["", token.slice(1), `\u0174${token.slice(1)}`]) equal(isKnown(given), false);
    equal(isKnown("another-token-that-works"), true);
  }
});
