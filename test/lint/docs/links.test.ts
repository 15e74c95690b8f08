// Every page of the manual, as a reader meets it: links lead somewhere, and lines fit an editor.
import { deepEqual, equal, ok } from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { ROOT } from "../../support/root.ts";
import { anchorsOf, brokenLinks, pagesLinkedBy, readPages } from "./pages.ts";

const LINE_CHARACTERS_MAX = 150;
const pages = readPages();

describe("the pages of the manual", () => {
  it("have links that lead to a file, and to a heading in it", () => {
    ok(pages.size > 20);
    deepEqual(brokenLinks(pages), []);
  });

  it("have such links in the READMEs of the tests and benchmarks too", () => {
    const inTests = readdirSync(join(ROOT, "test"), { recursive: true, encoding: "utf8" })
      .map((path) => `test/${path.replaceAll("\\", "/")}`)
      .filter((path) => path.endsWith("/README.md"));
    const readmes = [...inTests, "bench/README.md"].map(
      (path) => [path, readFileSync(join(ROOT, path), "utf8")] as const,
    );
    deepEqual(brokenLinks(new Map(readmes)), []);
  });

  it(`have lines of at most ${LINE_CHARACTERS_MAX} characters`, () => {
    const long = [...pages].flatMap(([path, text]) =>
      text.split("\n").flatMap((line, at) => (line.length > LINE_CHARACTERS_MAX ? [`${path}:${at + 1}`] : [])),
    );
    deepEqual(long, []);
  });

  it("can all be reached from the README", () => {
    const reached = new Set(["README.md"]);
    for (const path of reached) {
      for (const target of pagesLinkedBy(path, pages)) reached.add(target);
    }
    deepEqual(
      [...pages.keys()].filter((path) => !reached.has(path)),
      [],
    );
  });

  it("have no recipe that waits for more processes than a laptop runs", () => {
    const waiting = [...pages].filter(
      ([path, text]) => path.startsWith("docs/guides/") && /\.join\([^)`]*\bexpect: [2-9]/.test(text),
    );
    deepEqual(
      waiting.map(([path]) => path),
      [],
      "take `expect` from MOSAIK_EXPECT, as docs/start/development.md does",
    );
  });

  it("name source files that are there", () => {
    const sources = ["src", "test", "bench", "examples"].flatMap((folder) =>
      readdirSync(join(ROOT, folder), { recursive: true, encoding: "utf8" }).map(
        (path) => `/${folder}/${path.replaceAll("\\", "/")}`,
      ),
    );
    const missing = [...pages].flatMap(([path, text]) => {
      const names = [...text.matchAll(/`([\w./-]+\.ts)`/g)].map(([, name = ""]) => name);
      return names
        .filter((name) => !/^x\./.test(name) && !sources.some((source) => source.endsWith(`/${name}`)))
        .map((name) => `${path}: ${name}`);
    });
    deepEqual(missing, []);
  });
});

describe("the test of links", () => {
  it("finds a file that is missing, and a heading that is", () => {
    const planted = new Map([["docs/a.md", "# A\n\n[b](b.md) [c](#there) [d](#a) [e](../README.md#nowhere)\n"]]);
    deepEqual(brokenLinks(planted), ["docs/a.md: b.md", "docs/a.md: #there", "docs/a.md: ../README.md#nowhere"]);
  });

  it("makes anchors as GitHub does", () => {
    const anchors = anchorsOf("# A `b.c`, and D-E\n## Twice\n## Twice\n```\n# no heading\n```\n");
    deepEqual([...anchors], ["a-bc-and-d-e", "twice", "twice-1"]);
    equal(anchors.size, 3);
  });
});
