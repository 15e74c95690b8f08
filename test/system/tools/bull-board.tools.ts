// Bull Board in a browser, on a queue of mosaik.
import { deepEqual } from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { chromium } from "playwright-core";
import { localCollections } from "../../../src/testing/index.ts";
import { jobInEachState, openBoard } from "../../features/adapters/board.ts";
import { tool } from "./programs.ts";

/** A folder for screenshots. Without it none are taken. */
const PICTURES = process.env["MOSAIK_SCREENSHOTS"];
/** The page links to web fonts. No host name resolves, so the browser's own requests cannot leave this host either. */
const LOOPBACK_ONLY = ["--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1", "--no-proxy-server"];

test("Bull Board shows the jobs, and its retry, duplicate, pause and clean buttons work", async (t) => {
  const shop = localCollections();
  t.after(() => shop.close());
  const mails = await jobInEachState(shop);
  await using board = await openBoard(mails, { nameOf: (value) => `to ${(value as { to: string }).to}` });
  await using browser = await chromium.launch({ executablePath: tool("chromium").path, args: LOOPBACK_ONLY });
  const page = await browser.newPage({ locale: "en-US", reducedMotion: "reduce" });
  const complaints: string[] = [];
  page.on("pageerror", ({ message }) => complaints.push(message));
  page.on("response", (response) => response.status() >= 400 && complaints.push(response.url()));
  await page.route(
    ({ origin }) => origin !== board.url,
    (route) => route.abort(),
  );
  const confirm = async (isDone: () => boolean): Promise<void> => {
    await page.getByRole("button", { name: "Confirm" }).click();
    await shop.when.matches(isDone, { signal: AbortSignal.timeout(30_000) });
  };

  await page.goto(`${board.url}/queue/mails?status=failed`);
  await page.getByText("to failed@example.com").waitFor();
  await page.getByText("no-mailbox").first().waitFor();
  if (PICTURES !== undefined) await page.screenshot({ path: join(PICTURES, "bull-board.png") });
  // The buttons of a job have no labels. The first one is "Retry".
  await page.locator("[class^=jobActions] button").first().click();
  await confirm(() => mails.get("failed")?.state === "waiting");

  // The form rejects options that Bull does not have, such as `key`.
  await page.goto(`${board.url}/queue/mails/waiting`);
  await page.locator("[class^=jobActions] button").first().click();
  await page.getByText("key:ada").last().waitFor();
  await page.locator("form .cm-editor").nth(1).click();
  // The form validates its editors after a pause.
  await page.waitForTimeout(1_500);
  await page.getByRole("button", { name: "Duplicate" }).click();
  const withKey = (): number => [...mails.jobs("waiting")].filter(({ key }) => key === "ada").length;
  await shop.when.matches(() => withKey() === 2, { signal: AbortSignal.timeout(30_000) });

  await page.goto(`${board.url}/queue/mails`);
  await page.getByRole("link", { name: "Completed" }).click();
  await page.getByText("to eve@example.com (cancelled)").waitFor();
  await page.getByRole("button", { name: "Clean all" }).click();
  await confirm(() => mails.counts.done + mails.counts.cancelled === 0);

  // The menu of the queue has no label.
  await page.locator("main button[aria-haspopup=menu]").first().click();
  await page.getByRole("menuitem", { name: "Pause" }).click();
  await confirm(() => mails.isPaused);
  deepEqual(complaints, []);
});
