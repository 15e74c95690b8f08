import { equal, ok } from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "node:test";
import { ROOT } from "../../support/root.ts";
import { textOf } from "./programs.ts";

/** Like many applications, it imports `createRequire` too, which must not clash with the banner. */
const SERVICE = `
import { createRequire } from "node:module";
import express from "express";
import { Network } from ${JSON.stringify(join(ROOT, "src/index.ts"))};
const require = createRequire(import.meta.url);
await using network = await Network.create("shop");
console.log(typeof express().listen, require("node:path").basename("a/b"));
`;

it("the deploy page's esbuild command bundles an application that uses Express and `await using`", (t) => {
  const [, command] = /^npx (esbuild .*?)^```$/ms.exec(textOf("docs/operating/deploy.md")) ?? [];
  ok(command !== undefined);
  const cwd = mkdtempSync(join(tmpdir(), "mosaik-bundle-"));
  t.after(() => rmSync(cwd, { recursive: true }));
  mkdirSync(join(cwd, "examples"));
  writeFileSync(join(cwd, "examples/http-service.ts"), SERVICE);
  symlinkSync(join(ROOT, "node_modules"), join(cwd, "node_modules"));
  execFileSync("bash", ["-c", `node_modules/.bin/${command}`], { cwd, stdio: "pipe" });
  // The bundle must run without its dependencies.
  rmSync(join(cwd, "node_modules"));
  equal(execFileSync(process.execPath, ["main.mjs"], { cwd, encoding: "utf8" }), "function b\n");
});
