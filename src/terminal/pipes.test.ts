import { equal } from "node:assert/strict";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, realpathSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { hasPipedInput, isPipe } from "./pipes.ts";

test("after a check for a pipe, Node still follows the symbolic link to a package", async (t) => {
  const folder = realpathSync(mkdtempSync(join(tmpdir(), "pipes-")));
  const socket = process.platform === "win32" ? `\\\\.\\pipe\\${process.pid}` : join(folder, "socket");
  const server = createServer().listen(socket);
  t.after(() => {
    server.close();
    rmSync(folder, { recursive: true });
  });
  await once(server, "listening");
  mkdirSync(join(folder, "store"));
  symlinkSync(join(folder, "store"), join(folder, "link"), "junction");
  const { resolve } = createRequire(join(folder, "main.js"));

  for (const [at, check] of [() => {}, () => isPipe(socket), hasPipedInput].entries()) {
    writeFileSync(join(folder, "store", `${at}.js`), "");
    check();
    equal(resolve(`./link/${at}.js`), join(folder, "store", `${at}.js`));
  }
});
