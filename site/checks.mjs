// Tests the built site. `npm run docs -- build` runs this file.
import { deepEqual, equal, ok } from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import MiniSearch from "minisearch";
import { BASE, DIST } from "./paths.mjs";
import { SEARCH_OPTIONS } from "./search.mjs";

const files = readdirSync(DIST, { recursive: true }).map((path) => path.replaceAll("\\", "/"));
/** Every file by the path in its URL, with its text if it is a page. */
const site = new Map(
  files.map((path) => [BASE + path, path.endsWith(".html") ? readFileSync(join(DIST, path), "utf8") : ""]),
);
const { default: json } = await import(
  pathToFileURL(
    join(
      DIST,
      files.find((path) => path.includes("localSearchIndex")),
    ),
  )
);
const index = MiniSearch.loadJSON(json, { fields: ["title", "titles", "text"], searchOptions: SEARCH_OPTIONS });

/** VitePress checks neither anchors nor the links of the sidebar and the landing page. */
function brokenLinks(path, html) {
  const links = [...html.matchAll(/<(?:a|img) [^>]*?(?:href|src)="(?!\w+:)([^"]+)"/g)].map(([, link]) => link);
  return links.filter((link) => {
    const { pathname, hash } = new URL(link, `file://${path}`);
    const target = site.get(decodeURI(pathname).replace(/\/$/, "/index.html"));
    return target === undefined || (hash !== "" && !target.includes(` id="${decodeURIComponent(hash.slice(1))}"`));
  });
}

test("every link leads to a page, and to a heading in it", () => {
  deepEqual(
    [...site].flatMap(([path, html]) => brokenLinks(path, html).map((link) => `${path}: ${link}`)),
    [],
  );
  const planted = '<a href="#install"><a href="#nowhere"><a class="link" href="gone.html">';
  deepEqual(brokenLinks(`${BASE}README.html`, planted), ["#nowhere", "gone.html"]);
});

for (const [query, page] of [
  ["cron", "docs/guides/jobs"],
  ["leader election", "docs/guides/leader"],
  ["autoscaling", "docs/operating/deploy"],
  ["serverless", "docs/guides/clients"],
  ["state machine", "docs/guides/state"],
]) {
  test(`the first result for "${query}" is in ${page}.md`, () => {
    equal(index.search(query)[0]?.id.split("#")[0], `${BASE}${page}.html`);
  });
}

test("the API pages have parameters, the comments of options, and whole sentences", () => {
  for (const [page, text] of [
    ["interfaces/Queue", "follow(list: ReplicatedList"],
    ["interfaces/ReplicatedMap", "get(key)"],
    ["interfaces/ReplicatedMap", "entry(key: K): MapEntry"],
    ["interfaces/Collections", "Default: 64 MiB"],
    ["interfaces/Services", "the maximum number of running calls"],
    ["functions/defineService", "idempotent?"],
    ["type-aliases/Lifetime", "time to live"],
    ["not-exported/type-aliases/GroupTuning", "electionTimeoutMs"],
    ["variables/UniqueId", "from(text: string)"],
    ["adapters/functions/bullBoardAdapter", "BullBoardOptions"],
    ["adapters/functions/fastifyRateLimitStore", "@fastify/rate-limit that counts requests"],
  ]) {
    ok(
      site
        .get(`${BASE}api/mosaik/${page}.html`)
        ?.replace(/<[^>]*>/g, "")
        .includes(text),
      `${page} lacks "${text}"`,
    );
  }
});
