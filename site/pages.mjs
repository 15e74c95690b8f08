// Copies the manual for VitePress. A source file or folder that a page links to becomes a page too, so the site needs no repository URL.
import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { dirname, join, posix } from "node:path";
import { PAGES, ROOT } from "./paths.mjs";

const LANGUAGES = { ".ts": "ts", ".mjs": "js", ".cjs": "js", ".yaml": "yaml", ".yml": "yaml", ".service": "ini" };
const IMAGE = /\.(png|jpg|svg)$/;
/** A fenced block, which has no links, or the path of a relative link. */
const BLOCK_OR_LINK = /^ *```.*?^ *```$|(?<=\]\()([^):#\s]+)(?=[#)])/gms;

/** The paths of all pages in `docs/`. */
export function listPages() {
  const paths = readdirSync(join(ROOT, "docs"), { recursive: true }).filter((path) => path.endsWith(".md"));
  return paths.map((path) => `docs/${path.replaceAll("\\", "/")}`).sort();
}

export function read(path) {
  return readFileSync(join(ROOT, path), "utf8");
}

/** @param apiIndex - the Markdown to append to the API reference */
export function copyPages(apiIndex) {
  write("index.md", homePage());
  const paths = new Set(["README.md", ...listPages()]);
  for (const path of paths) {
    if (IMAGE.test(path)) {
      write(path, readFileSync(join(ROOT, path)));
      continue;
    }
    const markdown = path === "docs/reference/options.md" ? withLinksToApi(read(path)) : markdownOf(path);
    const text = markdown.replace(BLOCK_OR_LINK, (block, link) => {
      if (link === undefined || link.startsWith("/api/")) return block;
      const target = posix.join(posix.dirname(path), link).replace(/\/$/, "");
      // A dead link fails the build later, but must not stop the server while you write.
      if (!existsSync(join(ROOT, target))) return link;
      paths.add(target);
      return `./${posix.relative(posix.dirname(path), pageOf(target))}`;
    });
    write(pageOf(path), path === "docs/reference/api.md" ? `${text}\n${apiIndex}` : text);
  }
}

/** Takes the example from the README, where a test runs it. */
function homePage() {
  const [counter] = /^```ts\n.*?^```$/ms.exec(read("README.md"));
  return read("site/index.md").replace("<!-- The README's counter -->", () => counter);
}

/** In the repository, a type on the page of options links to its source. Its API page has the same comments. */
function withLinksToApi(markdown) {
  const files = readdirSync(join(PAGES, "api"), { recursive: true }).map((file) => file.replaceAll("\\", "/"));
  return markdown.replace(/(?<=^- \[`(\w+)(?:\.(\w+))?`\]\()[^)]+/gm, (_, name, method) => {
    // An exported type has a shorter path than one of the same name that is not.
    const [file] = files.filter((one) => one.endsWith(`/${name}.md`)).sort((a, b) => a.length - b.length);
    if (file === undefined) throw new Error(`docs/reference/options.md lists ${name}, which has no API page`);
    return `/api/${file}${method === undefined ? "" : `#${method.toLowerCase()}`}`;
  });
}

function pageOf(path) {
  if (path.endsWith(".md") || IMAGE.test(path)) return path;
  // VitePress would drop `.html` from a link, and ignore a hidden folder such as `.github`.
  return `${path.replace(/\.html$/, "-html").replace(/^\./, "")}.md`;
}

function markdownOf(path) {
  if (path.endsWith(".md")) return read(path);
  const head = `---\nsearch: false\naside: false\nprev: false\nnext: false\n---\n\n# ${path}\n\n`;
  if (statSync(join(ROOT, path)).isFile())
    return `${head}\`\`\`${LANGUAGES[posix.extname(path)] ?? ""}\n${read(path).trimEnd()}\n\`\`\`\n`;
  return (
    head +
    trackedNames(path)
      .map((name) => `- [${name}](${posix.basename(path)}/${name})\n`)
      .join("")
  );
}

/** Asks git, so that the data and keys that a run of an example leaves behind are never published. */
function trackedNames(folder) {
  const paths = execFileSync("git", ["ls-files", "-z"], { cwd: join(ROOT, folder), encoding: "utf8" });
  // VitePress ignores hidden files.
  return paths.split("\0").filter((path) => path !== "" && !/(^|\/)\./.test(path));
}

/** Skips an unchanged file, because the server would reload it. */
function write(path, content) {
  const file = join(PAGES, path);
  if (existsSync(file) && readFileSync(file).equals(Buffer.from(content))) return;
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, content);
}
