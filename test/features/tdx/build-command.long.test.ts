import { deepEqual, equal, match } from "node:assert/strict";
import { test } from "node:test";
import { mosaik } from "../cli/mosaik.ts";
import { ImageFolder } from "./image-inputs.ts";

test("`mosaik tdx build` builds the same image as `buildImage`, with paths relative to its file", async (t) => {
  const folder = new ImageFolder(t);
  const paths = { app: "app", kernel: "kernel", modules: "modules", firmware: "firmware", busybox: "busybox" };
  const options = { ...paths, entry: "main.js", node: "runtime/bin/node", out: "cli", files: { "/a": "kernel" } };
  folder.write({ "image.json": JSON.stringify(options), "wrong.json": JSON.stringify({ ...options, cpus: "2" }) });
  const { stdout, stderr, exitCode } = await mosaik(["tdx", "build", folder.path("image.json"), "--json"]);
  equal(exitCode, 0, stderr);
  const { accept } = await folder.build({ files: { "/a": folder.path("kernel") } });
  deepEqual(JSON.parse(stdout), { version: 1, out: folder.path("cli"), accept });

  const wrong = await mosaik(["tdx", "build", folder.path("wrong.json")]);
  equal(wrong.exitCode, 2);
  match(wrong.stderr, /`cpus` must be an integer/);
});
