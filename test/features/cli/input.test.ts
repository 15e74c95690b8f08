import { throws } from "node:assert/strict";
import { it } from "node:test";
import { callService } from "../../../src/cli/commands/call.ts";
import { parseCall } from "../../../src/cli/parse-arguments.ts";
import { parseValue } from "../../../src/cli/typed-json.ts";

it("says why a value is not JSON, without showing it", () => {
  const rows = [
    ["\n", /it is empty/],
    ["1\u00002\u0000", /UTF-16/],
    [`'{"hunter2": 1}'`, /single quotes/],
    ["@hunter2.json", /@FILE/],
    ['"hunter2"\n2\n', /more text follows the first value, at character 11/],
    ["{hunter2: 1}", /at character 2/],
  ] as const;
  for (const [text, advice] of rows) {
    throws(
      () => parseValue("the value", text, false),
      ({ message }: Error) => advice.test(message) && !message.includes("hunter2"),
    );
  }
});

it("names an empty argument, and shows where `--` goes", () => {
  throws(() => parseCall(callService, [""]), /SERVICE is empty/);
  throws(() => parseCall(callService, ["echo", "-5"]), /mosaik call \[OPTIONS\] -- SERVICE/);
});
