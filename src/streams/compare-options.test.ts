import { equal, notEqual } from "node:assert/strict";
import { it } from "node:test";
import { z } from "zod";
import { haveSameContent } from "./compare-options.ts";

/** Evaluates a text as a module that is loaded again would: the text is the same, the objects are new. */
function evaluate(text: string): unknown {
  return new Function("z", `return (${text})`)(z);
}

const PAIRS: readonly (readonly [string, string, boolean])[] = [
  ["(value, wanted) => value.user === wanted.user", "(value, wanted) => value.user === wanted.user", true],
  ["(value, wanted) => value.user === wanted.user", "(value, wanted) => value.order === wanted.order", false],
  // The same function, minified for two bundles.
  ["(e,t)=>e.user===t.user", "(n,r)=>n.user===r.user", true],
  ["({user:e},{user:t})=>r.same(e,t)", "({user:n},{user:i})=>o.same(n,i)", true],
  ["(e,t)=>e.user===t.user", "(n,r)=>n.user===n.user", false],
  ["(e,t)=>e.user===t.user", "(n,r)=>r.user===n.user", false],
  ['(e)=>e.kind==="ab"', '(e)=>e.kind==="cd"', false],
  ["(e)=>Number(e.x)", "(e)=>String(e.x)", false],
  ["(...all) => all.length /* one */", "(...all) => all.length // two\n", true],
  ["z.object({ a: z.string() })", "z.object({ a: z.string() })", true],
  ["z.object({ a: z.string() })", "z.object({ a: z.number() })", false],
  ["z.string().min(1)", "z.string().min(2)", false],
  ["z.date()", "z.date()", true],
  ["z.date()", "z.string()", false],
  [
    '{ "~standard": { vendor: "me", validate: (v) => ({ value: v }) } }',
    '{ "~standard": { vendor: "me", validate: (v) => ({ value: 1 }) } }',
    false,
  ],
  [
    '{ tags: "eu", where: (peer) => peer.tags.has("x") }',
    '{ where: (peer) => peer.tags.has("x"), tags: "eu", ticket: undefined }',
    true,
  ],
  ['{ tags: "eu" }', '{ tags: "us" }', false],
  // The text does not show the keys that a validator uses.
  ['{ ticket: [{ class: "a", validate: (t) => t }] }', '{ ticket: [{ class: "a", validate: (t) => t }] }', false],
  ['{ ticket: [{ class: "a", validate: (t) => t }] }', '{ ticket: [{ class: "b", validate: (t) => t }] }', false],
  ["undefined", "(v) => v", false],
  ["1", "1", true],
  ["1", "2", false],
];

for (const [one, two, isSame] of PAIRS) {
  it(`${one} and ${two} say ${isSame ? "the same" : "different things"}`, () => {
    const [first, second] = [evaluate(one), evaluate(two)];
    if (typeof first === "object") notEqual(first, second);
    equal(haveSameContent(first, second), isSame);
    equal(haveSameContent(second, first), isSame);
  });
}

it("a schema that was used says the same as a new one", () => {
  const make = () => z.object({ a: z.string(), b: z.array(z.number()) }).transform(({ a }) => a);
  const used = make();
  used.parse({ a: "", b: [1] });
  equal(haveSameContent(used, make()), true);
});
