// The programs of these pages run as they are typed, and print what the page says.
import { describe, it } from "node:test";
import { Reader, stepsOf } from "./programs.ts";

describe("programs print what their page says", { concurrency: 1 }, () => {
  for (const page of [
    "README.md",
    "docs/start/five-minutes.md",
    "docs/start/service.md",
    "docs/guides/access.md",
    "docs/guides/jobs.md",
    "docs/guides/services.md",
  ]) {
    it(page, async () => {
      await using reader = await Reader.open();
      await reader.follow(stepsOf(page));
    });
  }
});
