import { existsSync, readdirSync, readFileSync } from "node:fs";
import { dirname, join, normalize } from "node:path";
import { ROOT } from "../../support/root.ts";

/** The pages at the root and under `docs/`: their paths within the repository, and their texts. */
export function readPages(): ReadonlyMap<string, string> {
  const inner = readdirSync(join(ROOT, "docs"), { recursive: true, encoding: "utf8" }).filter((path) =>
    path.endsWith(".md"),
  );
  const paths = [
    "README.md",
    "ARCHITECTURE.md",
    "CONTRIBUTING.md",
    "CHANGELOG.md",
    "SECURITY.md",
    ...inner.sort().map((path) => `docs/${path.replaceAll("\\", "/")}`),
  ];
  return new Map(paths.map((path) => [path, readFileSync(join(ROOT, path), "utf8")]));
}

/** Relative links that lead to no file, or to no heading of a page. Links to other sites are not followed. */
export function brokenLinks(pages: ReadonlyMap<string, string>): readonly string[] {
  return [...pages].flatMap(([path, text]) => {
    const links = [...withoutCode(text).matchAll(/\]\(([^)\s]+)\)/g)].map(([, target = ""]) => target);
    return links
      .filter((target) => !/^\w+:/.test(target) && !leadsSomewhere(path, target, pages))
      .map((target) => `${path}: ${target}`);
  });
}

/** Pages that a page links to. */
export function pagesLinkedBy(path: string, pages: ReadonlyMap<string, string>): readonly string[] {
  const links = [...withoutCode(pages.get(path) ?? "").matchAll(/\]\(([^)#\s]+)/g)].map(([, target = ""]) => target);
  return links
    .map((target) => normalize(join(dirname(path), target)).replaceAll("\\", "/"))
    .filter((target) => pages.has(target));
}

function leadsSomewhere(from: string, target: string, pages: ReadonlyMap<string, string>): boolean {
  const [file = "", anchor] = target.split("#");
  const path = file === "" ? from : normalize(join(dirname(from), file)).replaceAll("\\", "/");
  if (!pages.has(path) && !existsSync(join(ROOT, path))) return false;
  if (anchor === undefined) return true;
  const text = pages.get(path) ?? (path.endsWith(".md") ? readFileSync(join(ROOT, path), "utf8") : undefined);
  return text === undefined || anchorsOf(text).has(anchor);
}

/** The anchors that GitHub gives to the headings of a page. */
export function anchorsOf(text: string): ReadonlySet<string> {
  const anchors = new Set<string>();
  for (const [, heading = ""] of withoutCode(text).matchAll(/^#{1,6} +(.+)$/gm)) {
    const slug = heading
      .replace(/\[([^\]]*)\]\([^)]*\)/g, "$1")
      .toLowerCase()
      .replace(/[^\p{L}\p{N}\s_-]/gu, "")
      .trim()
      .replaceAll(" ", "-");
    let anchor = slug;
    for (let count = 1; anchors.has(anchor); count++) anchor = `${slug}-${count}`;
    anchors.add(anchor);
  }
  return anchors;
}

/** Fenced blocks hold no links and no headings. */
function withoutCode(text: string): string {
  return text.replace(/^ *```.*?^ *```$/gms, "");
}
