import { deepEqual, equal, ok, throws } from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";
import { secretsOf } from "./secret.ts";
import { problemWithStandIns, resemblanceOf } from "./stand-ins.ts";

const REAL = "Tq3vXk9wLb2mRz7cHn5dYf8s";
const PLACEHOLDERS = [
  `\${MOSAIK_SECRET}`,
  `"\${MOSAIK_SECRET}"\n`,
  `\${MOSAIK_SECRET:-changeme}`,
  `\${SHOP_CLUSTER_AUTH}`,
  `\${{ secrets.SHOP }}`,
  `\${var.cluster_key}`,
  "$(SHOP_CLUSTER_AUTH)",
  "$(cat /shop/shared)",
  "$(npx --no -- mosaik secret)",
  "{{ .Values.shop.auth }}",
  "$SHOP_CLUSTER_KEY",
  "$env:MOSAIK_SECRET",
  "%SHOP_CLUSTER_TOKEN%",
  "<your-secret-here>",
];
const PATHS = [
  "/run/secrets/mosaik",
  "/run/secrets/cluster",
  "/etc/shop/cluster",
  "/shop/shared/cluster.key",
  "/mnt/secrets-store/SHOP",
  "/Users/Shop/secret.txt",
  "./mosaik-secret.txt",
  "../secrets/cluster",
  "~/.config/shop/secret",
  "C:\\ProgramData\\Shop\\secret.txt",
];

test("a placeholder or a path is rejected as the secret, without being printed", () => {
  for (const text of [...PLACEHOLDERS, ...PATHS]) {
    const kind = PATHS.includes(text) ? "path" : "placeholder";
    for (const secret of [text, [text], [text, PATHS[0] as string]])
      throws(
        () => secretsOf(secret),
        ({ message }: Error) => message.includes(`looks like a ${kind}`) && !message.includes(text),
        text,
      );
  }
});

test("it passes next to a real secret, in both steps of a rotation", () => {
  for (const old of [...PLACEHOLDERS, ...PATHS])
    deepEqual([secretsOf([old, REAL]).length, secretsOf([REAL, old]).length], [2, 2]);
});

const [LOWER, DIGITS] = ["abcdefghijklmnopqrstuvwxyz", "0123456789"];
const UPPER = LOWER.toUpperCase();
const SYMBOLS = "!\"#$%&'()*+,-./:;<=>?@[\\]^_`{|}~";
const BASE64 = `${UPPER}${LOWER}${DIGITS}+/`;
/** The alphabets of `mosaik secret`, `openssl rand -base64`, and the settings of password managers. */
const ALPHABETS = [
  `${DIGITS}abcdef`,
  BASE64,
  UPPER + LOWER + DIGITS + SYMBOLS,
  `${UPPER}${LOWER}${DIGITS}!@#$%^&*`,
  LOWER + DIGITS + SYMBOLS,
  `${UPPER}!@#$%^&*_-`,
];

/** The same text for the same seed. */
function randomText(seed: string, alphabet: string, length: number): string {
  const bytes = createHash("shake256", { outputLength: length }).update(seed).digest();
  return Array.from(bytes, (byte) => alphabet[byte % alphabet.length]).join("");
}

test("no generated secret is rejected, even if chance gives it the outline of a placeholder or a path", () => {
  // Chance gives each outline at most once in 40 secrets, and most of them once in a million.
  const outlines = ["*", "/*", "/*/a", "./*", "~/*", "C:\\*", `\${*}`, "$(*)", "{{*}}", "<*>", "$*", "%*%"];
  let resembling = 0;
  for (const alphabet of ALPHABETS) {
    for (const outline of outlines) {
      for (let seed = 0; seed < 500; seed++) {
        const length = ([16, 20, 24, 32, 44, 64][seed % 6] as number) - outline.length + 1;
        const text = outline.replace("*", () => randomText(`${outline} ${seed}`, alphabet, length));
        // Upper-case words with underscores are what a variable's name is.
        if (/^\$[{(][A-Z_]+[})]$|^\{\{[A-Z_]+\}\}$/.test(text)) continue;
        equal(problemWithStandIns([text]), undefined, text);
        if (resemblanceOf(text) !== undefined) resembling++;
      }
    }
  }
  ok(resembling > 5_000, `only ${resembling} texts had the shape`);
  for (const text of [
    "/k3vb9sqx/1lmzp0",
    "/run/Xk9+Lb2mRz7cHn5dYf8",
    "/etc/k3vb9sqx71lmzp0dw==",
    "secret-token-battery",
  ])
    equal(secretsOf(text).length, 1);
});
