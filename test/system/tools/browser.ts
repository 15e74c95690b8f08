// Opens the page of `mosaik ui` in Chromium, and checks its layout and accessibility.
import { deepEqual, ok } from "node:assert/strict";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import axe from "axe-core";
import type { Browser, Page } from "playwright-core";

const DEADLINE_MS = 90_000;
/** A folder for a picture of each scene. Without it none are taken. */
const PICTURES = process.env["MOSAIK_SCREENSHOTS"];

export const LOOKS = [
  [1280, "light"],
  [390, "dark"],
  [1280, "dark"],
  [390, "light"],
] as const;
/** The layout is also checked at these widths. 981 px is the narrowest window with tables. */
const WIDTHS = [390, 560, 768, 981, 1280];

/** Runs in the page. Lists numbers and headers that wrap, and text that leaves its cell or overprints other text. */
const LAYOUT_FAULTS = `(() => {
  const faults = [];
  const boxesOf = (node, from, to) => {
    const range = new Range();
    range.setStart(node, from);
    range.setEnd(node, to);
    return [...range.getClientRects()].filter(({ width }) => width > 0);
  };
  const wraps = (boxes) => boxes.some(({ top }) => top > boxes[0].top + 5);
  const lines = [];
  const walker = document.createTreeWalker(document.querySelector("main"), NodeFilter.SHOW_TEXT);
  for (let node; (node = walker.nextNode()); ) {
    const { data, parentElement: parent } = node;
    if (data.trim() === "" || parent.closest(".hidden")) continue;
    const boxes = boxesOf(node, 0, data.length);
    for (const { index, 0: number } of data.matchAll(/(?<=^|[ (])\\d[\\d.,]*[KM]?(?=$|[ )])/g))
      if (wraps(boxesOf(node, index, index + number.length))) faults.push(number + " wraps");
    if (parent.matches("thead th:not(.name)") && wraps(boxes)) faults.push(data + " wraps");
    const cell = parent.closest("td, th, section").getBoundingClientRect();
    if (boxes.some(({ left, right }) => left < cell.left - 1 || right > cell.right + 1)) faults.push(data + " overflows");
    lines.push(...boxes.map((box) => [box, data]));
  }
  lines.sort(([a], [b]) => a.top - b.top);
  lines.forEach(([a, text], at) => {
    for (let next = at + 1; next < lines.length && lines[next][0].top < a.bottom - 3; next++) {
      const [b, other] = lines[next];
      if (a.left < b.right - 1 && b.left < a.right - 1) faults.push(text + " overprints " + other);
    }
  });
  return [...new Set(faults)];
})()`;

export async function open(
  browser: Browser,
  url: string,
): Promise<{ readonly page: Page; readonly complaints: readonly string[] }> {
  const page = await browser.newPage();
  page.setDefaultTimeout(DEADLINE_MS);
  const complaints: string[] = [];
  page.on("pageerror", ({ message }) => complaints.push(message));
  page.on("dialog", (dialog) => {
    complaints.push(`a dialog: ${dialog.message()}`);
    void dialog.dismiss();
  });
  page.on("console", (message) => {
    if (message.type() === "error") complaints.push(message.text());
  });
  await page.goto(url);
  await page.evaluate(`${axe.source}; undefined`);
  return { page, complaints };
}

/** Looks at a scene in windows of several widths, in light and dark. */
export async function examine(
  page: Page,
  scene: string,
  looks: readonly (typeof LOOKS)[number][] = LOOKS,
): Promise<void> {
  for (const width of WIDTHS) {
    await page.setViewportSize({ width, height: 900 });
    if (PICTURES !== undefined) {
      mkdirSync(PICTURES, { recursive: true });
      await page.screenshot({ path: join(PICTURES, `${scene}-${width}.png`), fullPage: true });
    }
    deepEqual(await page.evaluate(LAYOUT_FAULTS), [], `${scene} at ${width} px`);
    const widest = await page.evaluate("document.documentElement.scrollWidth");
    ok((widest as number) <= width, `${scene} at ${width} px is ${widest} px wide`);
  }
  for (const [width, colorScheme] of looks) {
    await page.setViewportSize({ width, height: 900 });
    await page.emulateMedia({ colorScheme });
    // All rules still run, but axe does not describe each element that passes.
    const { violations } = (await page.evaluate('axe.run({ resultTypes: ["violations"] })')) as axe.AxeResults;
    deepEqual(
      violations.map(({ id, nodes }) => `${id}: ${nodes[0]?.html}`),
      [],
      `${scene} at ${width} px, ${colorScheme}`,
    );
  }
}
