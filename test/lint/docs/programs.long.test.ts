// The programs of these pages run as they are typed, and print what the page says.
import { ok } from "node:assert/strict";
import { describe, it } from "node:test";
import { Reader, stepsOf } from "./programs.ts";

describe("programs print what their page says", { concurrency: 1 }, () => {
  for (const page of [
    "docs/start/five-minutes.md",
    "docs/start/from-redis.md",
    "docs/start/development.md",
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

  it("the auction's timer closes it", async () => {
    const [saved, typed] = stepsOf("docs/guides/state.md", "Effects and timers");
    ok(saved !== undefined && "file" in saved && typed !== undefined && "printed" in typed);
    await using reader = await Reader.open();
    // Saving a program strips its types, so it needs no tsx.
    await reader.follow([
      { ...saved, file: "auction.mjs" },
      { ...typed, command: "node auction.mjs" },
    ]);
  });

  it("the quick start's server survives the loss of its quorum", async () => {
    const [saved, started] = stepsOf("docs/start/five-minutes.md");
    ok(saved !== undefined && "file" in saved && started !== undefined);
    const request = { command: "curl localhost:8003 || echo crashed", printed: ["the visit was not confirmed"] };
    await using reader = await Reader.open();
    await reader.follow([
      { ...saved, program: saved.program.replace('execute("add")', 'execute("add", { timeoutMs: 100 })') },
      started,
      { command: "kill -9 %1 %2", printed: [] },
      request,
      request,
    ]);
  });
});
