import { slug } from "github-slugger";
import { defineConfig } from "vitepress";
import { entryPoints } from "../api.mjs";
import { read } from "../pages.mjs";
import { BASE, DIST, PAGES } from "../paths.mjs";
import { searchConfig } from "../search.mjs";
import { internalsSidebar, manualSidebar } from "../sidebar.mjs";

const { description, version } = JSON.parse(read("package.json"));
/** Highlighting is the slowest part of rendering a page, and the search index renders every page a second time. */
const highlighted = new Map();

export default defineConfig({
  title: "mosaik",
  description,
  base: BASE,
  srcDir: PAGES,
  outDir: DIST,
  cacheDir: "build/cache",
  head: [["link", { rel: "icon", href: "data:," }]],
  metaChunk: true,
  // The search index is one large chunk, which loads on demand.
  vite: { build: { chunkSizeWarningLimit: 4_000, reportCompressedSize: false } },
  markdown: {
    // Pages must mean the same as on GitHub: the same anchors, and no special meaning for braces.
    anchor: { slugify: slug },
    attrs: { disable: true },
    config(markdown) {
      const { highlight } = markdown.options;
      markdown.options.highlight = (...args) => {
        const key = JSON.stringify(args);
        if (!highlighted.has(key)) highlighted.set(key, highlight(...args));
        return highlighted.get(key);
      };
      const { rules } = markdown.renderer;
      const { fence } = rules;
      rules.code_inline = (tokens, at) => `<code v-pre>${markdown.utils.escapeHtml(tokens[at].content)}</code>`;
      rules.fence = (tokens, at, ...rest) =>
        tokens[at].info === "mermaid"
          ? `<Diagram source="${encodeURIComponent(tokens[at].content)}" />`
          : fence(tokens, at, ...rest);
    },
  },
  themeConfig: {
    nav: [
      { text: "Manual", link: "/docs/start/five-minutes" },
      { text: "API", link: "/docs/reference/api" },
      { text: "Examples", link: "/examples/README" },
      { text: "Internals", link: "/docs/internals/README" },
      { text: version, link: "/CHANGELOG" },
    ],
    sidebar: {
      "/api/": [
        {
          text: "API reference",
          link: "/docs/reference/api",
          items: [...entryPoints().keys()].map((name) => ({ text: name, link: `/api/${name}/` })),
        },
      ],
      "/docs/internals/": internalsSidebar(),
      "/ARCHITECTURE": internalsSidebar(),
      "/": manualSidebar(),
    },
    outline: [2, 3],
    search: searchConfig(BASE),
  },
});
