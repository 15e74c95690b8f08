// The sidebar has a section for each folder of docs/. Pages are in the order in which the indexes link to them, and any others come last.
import { posix } from "node:path";
import { listPages, read } from "./pages.mjs";

const SECTIONS = {
  start: "Start",
  guides: "Guides",
  operating: "Operating",
  reference: "Reference",
  internals: "Internals",
};

export function sidebar() {
  const pages = listPages();
  const stray = pages.find((path) => !Object.hasOwn(SECTIONS, path.split("/")[1]));
  if (stray !== undefined) throw new Error(`${stray} is in no section: add its folder to site/sidebar.mjs`);
  const linked = [
    ...linksIn(read("README.md").split("## Documentation").at(-1), "."),
    ...linksIn(read("docs/internals/README.md"), "docs/internals"),
  ];
  const ordered = [...new Set([...linked, ...pages])];
  return [
    { text: "Overview and installation", link: "/README" },
    ...Object.entries(SECTIONS).map(([folder, text]) => ({
      text,
      collapsed: folder === "internals",
      items: ordered.filter((path) => path.startsWith(`docs/${folder}/`)).map(itemOf),
    })),
    { text: "Project", items: ["CHANGELOG.md", "SECURITY.md", "CONTRIBUTING.md"].map(itemOf) },
  ];
}

function linksIn(text, folder) {
  return [...text.matchAll(/\]\(([^):]+\.md)\)/g)].map(([, link]) => posix.join(folder, link));
}

function itemOf(path) {
  const title = /^# (.+)/.exec(read(path))?.[1];
  if (title === undefined) throw new Error(`${path} must start with a title, for the sidebar`);
  return { text: title.replaceAll("`", ""), link: `/${path.replace(/\.md$/, "")}` };
}
