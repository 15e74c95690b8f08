// What is the same for all commands: help, wrong usage, `--json`, and where output goes.
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { closeSync, openSync } from "node:fs";
import { describe, it } from "node:test";
import { COMMANDS, SECTIONS } from "../../../src/cli/commands/index.ts";
import { helpText, overviewText } from "../../../src/cli/help.ts";
import { jsonText, plainText } from "../../../src/terminal/text/index.ts";
import { endOf } from "../../support/children.ts";
import { runMain } from "./in-process.ts";
import { mosaik, startMosaik } from "./mosaik.ts";

describe("help", () => {
  for (const command of COMMANDS) {
    it(`of ${command.name} fits a screen`, () => {
      const lines = helpText(command).split("\n");
      ok(lines.length <= 24, `${lines.length} lines`);
      deepEqual(
        lines.filter((line) => line.length > 80),
        [],
      );
    });
  }

  it("lists all commands", async () => {
    const { exitCode, stdout } = await mosaik(["--help"]);
    equal(exitCode, 0);
    equal(stdout, `${overviewText(SECTIONS)}\n`);
    for (const { name } of COMMANDS) match(stdout, new RegExp(`^  ${name} `, "m"));
  });
});

describe("wrong usage", () => {
  const rows: readonly (readonly [args: readonly string[], said: RegExp])[] = [
    [[], /no command specified/],
    [["secrt"], /did you mean `mosaik secret`/],
    [["secret", "more"], /too many arguments: mosaik secret/],
    [["secret", "--jsno"], /did you mean `--json`/],
    [["--json", "secret"], /options must come after the command/],
  ];
  for (const [args, said] of rows) {
    it(`ends with 2: mosaik ${args.join(" ")}`, async () => {
      const { exitCode, stdout, stderr } = await runMain(args);
      equal(exitCode, 2);
      match(args.includes("--json") ? stdout : stderr, said);
    });
  }

  it("is one document with --json", async () => {
    const { exitCode, stdout, stderr } = await mosaik(["secret", "more", "--json"]);
    equal(exitCode, 2);
    equal(stderr, "");
    const { version, error } = JSON.parse(stdout);
    deepEqual([version, error.code], [1, "usage"]);
  });
});

describe("--json", () => {
  for (const { name } of COMMANDS) {
    it(`gives one document for a call that lacks all else: mosaik ${name}`, async () => {
      const { exitCode, stdout } = await runMain([name, "--json"]);
      const { version, error } = JSON.parse(stdout);
      deepEqual([version, error?.code], [1, exitCode === 0 ? undefined : "usage"]);
    });
  }
});

describe("a secret among the arguments", () => {
  const value = "hunter2-hunter2-hunter2";
  for (const args of [
    ["secret", "--secret", value],
    ["secret", `--secret=${value}`],
    ["secret", "--json", "--secret", value],
    ["--secret", value],
    [value],
    ["secret", value],
    ["secret", `--sercet=${value}`],
    ["secret", `--json=${value}`],
    ["secret", `-${value}`],
  ]) {
    it(`is refused, and shown nowhere: mosaik ${args.join(" ").replace(value, "VALUE")}`, async () => {
      const { exitCode, stdout, stderr } = await mosaik(args);
      equal(exitCode, 2);
      ok(!(stdout + stderr).includes("hunter2"), stdout + stderr);
      if (args.includes("--secret")) match(stdout + stderr, /MOSAIK_SECRET_FILE/);
    });
  }
});

describe("secret", () => {
  it("prints a new one each time", async () => {
    const [one, other] = await Promise.all([mosaik(["secret"]), mosaik(["secret", "--json"])]);
    match(one.stdout, /^[0-9a-f]{64}\n$/);
    match(JSON.parse(other.stdout).secret, /^[0-9a-f]{64}$/);
    ok(one.stdout.trim() !== JSON.parse(other.stdout).secret);
  });

  it("fails if the disk is full", async () => {
    const full = openSync("/dev/full", "w");
    const { exitCode, stderr } = await endOf(startMosaik(["secret"], { stdio: ["ignore", full, "pipe"] }));
    closeSync(full);
    equal(exitCode, 1);
    match(stderr, /ENOSPC/);
  });
});

describe("texts of others", () => {
  it("cannot steer a terminal", () => {
    const text = "a\u001b[2Jb\u009b1mc\rd\u202ee\u007f\nf";
    equal(plainText(text), "a\\u001b[2Jb\\u009b1mc\\u000dd\\u202ee\\u007f\nf");
  });

  it("stay the same value as JSON", () => {
    const value = { "k\u009b": "\u001b[2J\u202e\u007f\n\u{1f600}" };
    ok(!/[\p{Cc}\u202e]/u.test(jsonText(value)));
    deepEqual(JSON.parse(jsonText(value)), value);
  });
});
