import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { CliFailure, EXIT } from "../../terminal/index.ts";

/** Next to the built command, or in a checkout's `dist/`. `scripts/build-page.mjs` writes it. */
const PLACES = ["./ui.html", "../../../dist/ui.html"];

/** @throws `CliFailure` in a checkout that was not built */
export function readPage(): string {
  for (const place of PLACES) {
    try {
      return readFileSync(new URL(place, import.meta.url), "utf8");
    } catch {
      // The next place.
    }
  }
  throw new CliFailure(EXIT.no, "not-built", "the dashboard has not been built: run `npm run build` in this checkout");
}

/** Allows only the page's own script, style and server, even if user-supplied text ends up in the page. */
export function securityPolicyOf(page: string): string {
  const sources = (tag: string): string => {
    const texts = [...page.matchAll(new RegExp(`<${tag}>(.*?)</${tag}>`, "gs"))].map(([, text = ""]) => text);
    return texts.map((text) => `'sha256-${createHash("sha256").update(text).digest("base64")}'`).join(" ");
  };
  return [
    "default-src 'none'",
    `script-src ${sources("script")}`,
    `style-src ${sources("style")}`,
    "connect-src 'self'",
    "img-src data:",
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
  ].join("; ");
}
