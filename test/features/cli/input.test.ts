import { deepEqual, throws } from "node:assert/strict";
import { it } from "node:test";
import { callService } from "../../../src/cli/commands/call.ts";
import { parseCall } from "../../../src/cli/parse-arguments.ts";
import { parseValue } from "../../../src/cli/typed-json.ts";
import { utf8Text } from "../../../src/terminal/index.ts";

it("input may have a byte order mark, but must be UTF-8", () => {
  deepEqual(parseValue("the value", '\ufeff"é"\r\n', false), "é");
  deepEqual(utf8Text("the value", Buffer.from('\ufeff"é"')), '"é"');
  for (const bytes of [Buffer.from("\ufeff12", "utf16le"), Buffer.from("12", "utf16le"), Buffer.from("é", "latin1")])
    throws(() => utf8Text("the value", bytes), /the value is not valid UTF-8 text, and may be UTF-16 or Latin-1/);
});

it("says why a value is not JSON, without showing it", () => {
  const rows = [
    ["\n", /it is empty/],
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
