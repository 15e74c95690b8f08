import { deepEqual, equal, match } from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe, it } from "node:test";
import { main } from "../../../src/cli/main.ts";
import type { EndSignals } from "../../../src/cli/signals.ts";
import { endOf } from "../../support/children.ts";
import { ATTRIBUTE, MEASUREMENTS, TestPlatform } from "../tdx/platform.ts";
import { startMosaik } from "./mosaik.ts";

const folder = mkdtempSync(join(tmpdir(), "mosaik-tdx-inspect-"));
after(() => rmSync(folder, { recursive: true }));
const platform = new TestPlatform();
const QUOTE = Buffer.from(platform.quote(new Uint8Array(64).fill(0xcd)));
let files = 0;

function fileOf(content: string | Uint8Array): string {
  const path = join(folder, `${files++}`);
  writeFileSync(path, content);
  return path;
}

async function inspect(...args: readonly string[]): Promise<{ exitCode: number; text: string }> {
  let text = "";
  const writer = { write: (more: string) => (text += more) };
  const signals = { asked: new AbortController().signal } as EndSignals;
  const exitCode = await main(["tdx", "inspect", ...args], { variables: {}, stdout: writer, stderr: writer, signals });
  return { exitCode, text };
}

describe("mosaik tdx inspect", () => {
  it("reads raw bytes, hex and base64, and reports that it did not verify them", async () => {
    const hex = QUOTE.toString("hex");
    const { exitCode, text } = await inspect(fileOf(QUOTE));
    equal(exitCode, 0);
    match(text, /^rtMr2 +(b2){48}$.*\(sept-ve-disable\)\nreportData +(cd){64}\nstatus +not verified: /ms);
    for (const form of [
      Buffer.concat([QUOTE], 8_000),
      `\ufeff0x${hex.toUpperCase().replace(/.{60}/g, "$&\r\n")}\r\n`,
      `${QUOTE.toString("base64").replace(/.{76}/g, "$&\n")}\n`,
      `"${QUOTE.toString("base64url")}"`,
    ])
      deepEqual(await inspect(fileOf(form)), { exitCode, text });
    match((await inspect(fileOf(Buffer.from(`\ufeff${hex}\r\n`, "utf16le")))).text, /text must be UTF-8/);
  });

  it("reads stdin, and verifies with a collateral file", async () => {
    const collateral = platform.issueCollateral({ status: "OutOfDate", advisories: ["INTEL-SA-00837"] });
    const options = ["--collateral", fileOf(JSON.stringify(collateral)), "--root", fileOf(platform.root)];
    const child = startMosaik(["tdx", "inspect", "-", "--json", ...options], { stdio: "pipe" });
    child.stdin?.end(QUOTE);
    const { exitCode, stdout } = await endOf(child);
    equal(exitCode, 0);
    deepEqual(JSON.parse(stdout), {
      ...{ version: 1, quoteVersion: 4, measurements: MEASUREMENTS, reportData: "cd".repeat(64) },
      ...{ attributes: "0x0000000010000000", flags: ["sept-ve-disable"] },
      ...{ verdict: "verified", status: "OutOfDate", advisories: ["INTEL-SA-00837"] },
    });
  });

  it("exits with 1 for a bad quote, 2 for wrong usage and 3 for unusable collateral", async () => {
    const quote = fileOf(QUOTE);
    const collateral = ["--collateral", fileOf(JSON.stringify(await platform.collateral()))];
    const trusted = [...collateral, "--root", fileOf(platform.root)];
    const debug = fileOf(platform.quote(undefined, { attributes: ATTRIBUTE.debug }));
    const later = new Date(platform.nowMs + 40 * 86_400_000).toISOString().slice(0, 10);
    const rows: readonly (readonly [readonly string[], number, RegExp])[] = [
      [[fileOf("")], 1, /it is empty/],
      [[fileOf("040")], 1, /odd number of hex digits/],
      [[fileOf("{}")], 1, /not a raw quote, hex or base64/],
      [[fileOf(QUOTE.subarray(0, 700))], 1, /truncated/],
      [[quote, ...collateral], 1, /^mrTd.*rejected: .*trusted root/ms],
      [[debug, ...trusted], 1, /\(debug\).*rejected: .*debug mode/s],
      [[], 2, /FILE is missing/],
      [[folder], 2, /readable file \(EISDIR\)/],
      [[fileOf(Buffer.alloc(2 ** 20 + 1))], 2, /has more than/],
      [[quote, "--date", later], 2, /requires `--collateral`/],
      [[quote, ...trusted, "--date", "2026-02-30"], 2, /`--date` must be/],
      [[quote, "--collateral", fileOf("{}")], 2, /`--collateral` must be/],
      [[quote, "--collateral", quote], 2, /`--collateral` is not valid UTF-8/],
      [["-", "--collateral", "-"], 2, /only one file/],
      [[quote, ...trusted, "--date", later], 3, /not verified: the collateral expired/],
    ];
    for (const [args, expected, message] of rows) {
      const { exitCode, text } = await inspect(...args);
      match(text, message);
      equal(exitCode, expected, text);
    }
  });
});
