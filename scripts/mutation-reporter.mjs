// A reporter for `node:test` that prints one line for each test that ran: a prefix, then JSON with its `name`, `outcome` and `message`.
//
// The outcome is `passed`, `caught` if an assertion or a named invariant failed, or else `threw`. A patch that merely throws has not put its bug back.

export const PREFIX = "mutation-result ";

/** `no-bug` and `assertion` stand for unexpected errors, which break no promise of the system. */
export const isNamedInvariant = (name) => typeof name === "string" && name !== "no-bug" && name !== "assertion";

export default async function* report(events) {
  for await (const { type, data } of events) {
    if ((type !== "test:pass" && type !== "test:fail") || data.skip) continue;
    if (type === "test:pass" && data.details.type === "suite") continue;
    const { error } = data.details;
    const outcome = type === "test:pass" ? "passed" : outcomeOf(error);
    yield `\n${PREFIX}${JSON.stringify({ name: data.name, outcome, message: error?.message })}\n`;
  }
}

/** The test runner, `simulate` and fast-check all wrap the error of a test in their own. */
function outcomeOf(error) {
  if (error === undefined || error === null) return "threw";
  if (error.invariant !== undefined) return isNamedInvariant(error.invariant) ? "caught" : "threw";
  return error.code === "ERR_ASSERTION" ? "caught" : outcomeOf(error.cause);
}
