// The reference is generated from the comments of the public types. `npm run generate` regenerates it.
import { deepEqual, ok } from "node:assert/strict";
import { describe, it } from "node:test";
// @ts-expect-error: a plain script has no types
import { listOptions, referencePages } from "../../../scripts/reference.mjs";
import { checkGenerated } from "../../support/generated.ts";
import { createProgram } from "../house/compiler.ts";

const pages: ReadonlyMap<string, string> = referencePages(createProgram);

describe("docs/reference", () => {
  for (const [path, text] of pages) {
    it(`${path} says what the source says`, () => {
      checkGenerated(path, text);
    });
  }

  it("has a comment for each option and each error", () => {
    const options: readonly { comment: string | undefined }[] = listOptions(createProgram);
    ok(options.length > 150);
    const errors = pages.get("docs/reference/errors.md")?.match(/^## .*\n\n- /gm) ?? [];
    deepEqual([...options.filter(({ comment }) => comment === undefined), ...errors], []);
  });

  it("lists no type without options", () => {
    deepEqual(pages.get("docs/reference/options.md")?.match(/^- \[.*\n(?! {2}- )/gm), null);
  });

  it("has the options that people use most", () => {
    const text = pages.get("docs/reference/options.md") ?? "";
    const names = [
      ...["ttlMs", "maxBytes", "concurrency", "attempts", "leadership", "state", "commands"],
      ...["permits", "maxLength", "capacity", "synced", "since"],
    ];
    const lists = text.match(/^- \[.*(\n {2}.*)*/gm)?.join("\n") ?? "";
    ok(lists.includes("  - `concurrency` (1): How many jobs this worker runs at once.\n"));
    ok(lists.includes("  - `keepDoneMs` (an hour): "));
    for (const name of names) ok(lists.includes(`\`${name}\``), name);
  });
});
