// Draws a `mermaid` block in the browser. Mermaid is copied as a finished script, so the build does not spend time on bundling it.
import mermaidUrl from "@mermaid-js/tiny/dist/mermaid.tiny.js?url";
import { getScrollOffset, useData } from "vitepress";
import { h, onMounted, ref, watch } from "vue";

let loading;
let count = 0;

async function draw(source, isDark) {
  loading ??= new Promise((onload, onerror) => {
    document.head.append(Object.assign(document.createElement("script"), { src: mermaidUrl, onload, onerror }));
  });
  await loading;
  const { mermaid } = globalThis;
  mermaid.initialize({
    startOnLoad: false,
    theme: isDark ? "dark" : "neutral",
    sequence: { mirrorActors: false, width: 110, actorMargin: 20, diagramMarginX: 10 },
  });
  return (await mermaid.render(`diagram-${count++}`, source)).svg;
}

export const Diagram = {
  props: ["source"],
  setup(props) {
    const { isDark } = useData();
    const svg = ref();
    const source = () => decodeURIComponent(props.source);
    const update = async () => {
      svg.value = await draw(source(), isDark.value);
    };
    watch([source, isDark], update);
    onMounted(async () => {
      await update();
      // VitePress scrolls in the next frame, to a position that it has already measured.
      await new Promise(requestAnimationFrame);
      // The drawing has moved the heading that a link or a search result points to.
      const heading = document.getElementById(decodeURIComponent(location.hash.slice(1)));
      if (heading !== null) scrollBy(0, heading.getBoundingClientRect().top - getScrollOffset());
    });
    return () =>
      svg.value === undefined
        ? h("pre", { class: "diagram" }, source())
        : h("div", { class: "diagram", innerHTML: svg.value });
  },
};
