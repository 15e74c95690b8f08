// The programs of these pages run as they are typed, and print what the page says.
import { deepEqual, ok } from "node:assert/strict";
import { describe, it } from "node:test";
import { Reader, stepsOf } from "./programs.ts";

describe("programs print what their page says", { concurrency: 1 }, () => {
  for (const page of ["README.md", "docs/start/five-minutes.md", "docs/start/service.md", "docs/guides/access.md"]) {
    it(page, async () => {
      const steps = stepsOf(page);
      ok(steps.some((step) => "command" in step && step.printed.length > 0));
      await using reader = await Reader.open();
      for (const step of steps) {
        if ("file" in step) await reader.save(step.file, step.program);
        else deepEqual(await reader.type(step), [...step.printed].sort(), step.command);
      }
    });
  }
});
