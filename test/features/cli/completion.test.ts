// The scripts of `mosaik completion` know every command and option, and bash runs its script.
import { deepEqual, equal, ok } from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { describe, it } from "node:test";
import { COMMANDS } from "../../../src/cli/commands/index.ts";
import { optionsOf } from "../../../src/cli/parse-arguments.ts";
import { mosaik } from "./mosaik.ts";

const scripts = new Map<string, string>();
for (const shell of ["bash", "zsh", "fish"]) scripts.set(shell, (await mosaik(["completion", shell])).stdout);

describe("the completion of", () => {
  for (const [shell, script] of scripts) {
    it(`${shell} knows every command and option`, () => {
      const missing = COMMANDS.flatMap((command) => {
        const line = script.split("\n").filter((text) => text.includes(command.name));
        const names = [command.name, ...Object.keys(optionsOf(command))];
        return names.filter((name) => !line.some((text) => text.includes(name)));
      });
      deepEqual(missing, []);
    });
  }

  const rows: readonly (readonly [words: readonly string[], completed: string])[] = [
    [["mosaik", "li"], "listen"],
    [["mosaik", "lock", "--w"], "--wait"],
    [["mosaik", "lock", "shop", "key", "--", "basena"], "basename"],
    [["mosaik", "lock", "shop", "key", "--", "echo", "--w"], ""],
  ];
  for (const [words, completed] of rows) {
    it(`bash makes \`${completed}\` of \`${words.join(" ")}\``, () => {
      const ask = 'COMP_WORDS=("$@"); COMP_CWORD=$(($# - 1)); _mosaik; echo "$COMPREPLY"';
      const text = execFileSync("bash", ["-c", `${scripts.get("bash")}\n${ask}`, "bash", ...words], {
        encoding: "utf8",
      });
      equal(text.trim(), completed);
    });
  }

  it("another shell does not exist", async () => {
    const { exitCode, stderr } = await mosaik(["completion", "cmd"]);
    equal(exitCode, 2);
    ok(stderr.includes("bash, zsh or fish"));
  });
});
