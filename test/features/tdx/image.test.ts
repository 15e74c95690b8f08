import { deepEqual, equal, match, notDeepEqual, ok, rejects, throws } from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { once } from "node:events";
import { chmodSync, readdirSync, rmSync, truncateSync, utimesSync } from "node:fs";
import { createServer } from "node:net";
import { describe, it } from "node:test";
import { gzipSync } from "node:zlib";
import { encodeSecret } from "../../../src/storage/file/identity-file.ts";
import { hostEnvLines } from "../../../src/tdx/image/guest-scripts.ts";
import { InputFiles } from "../../../src/tdx/image/input-files.ts";
import type { ImageOptions } from "../../../src/tdx/index.ts";
import { type Files, ImageFolder, INPUTS, tinyModule } from "./image-inputs.ts";
import { tinyElf } from "./tiny-elf.ts";

const OUTPUTS = ["firmware", "initrd", "kernel", "launch.sh", "measurements.json"];
const AWKWARD = `a, b,,c 'd' "e" $(echo f) \`echo g\` $HOME \\n * é\nEND\nOTHER=1\n\n`;

function entriesBelow(folder: ImageFolder, prefix: string): Files {
  const entries = [...folder.unpack()].filter(([path]) => path.startsWith(prefix) && path !== prefix);
  return Object.fromEntries(entries.map(([path, content]) => [path.slice(prefix.length), content]));
}

describe("buildImage", () => {
  it("writes the same bytes regardless of location, times, permissions and order", async (t) => {
    const files = { ...INPUTS, "app/b": "1", "app/B": "2", "app/é": "3" };
    const [first, second] = [
      new ImageFolder(t, files),
      new ImageFolder(t, Object.fromEntries(Object.entries(files).reverse())),
    ];
    for (const folder of [first, second]) folder.write({ "app/link": `-> ${folder.path("app/b")}` });
    chmodSync(second.path("app"), 0o700);
    chmodSync(second.path("app/b"), 0o600);
    utimesSync(second.path("app/b"), 1, 1);
    const { accept } = await first.build({ env: { A: "1", B: "2" }, hostEnv: ["C", "D"] });
    await second.build({ env: { B: "2", A: "1" }, hostEnv: ["D", "C"] });
    deepEqual(readdirSync(first.path("out")).sort(), OUTPUTS);
    for (const name of OUTPUTS) ok(first.read(`out/${name}`).equals(second.read(`out/${name}`)), name);
    deepEqual(JSON.parse(String(first.read("out/measurements.json"))), { accept });
    equal([...first.unpack().keys()].at(-1), "init");
  });

  it("changes RTMR2 when one byte of the service changes", async (t) => {
    const folder = new ImageFolder(t);
    const { accept: before } = await folder.build();
    folder.write({ "app/main.js": "console.log(2);\n" });
    const { accept: after } = await folder.build();
    ok([after.rtMr2].flat().every((value) => !before.rtMr2.includes(value)));
    deepEqual({ ...after, rtMr2: [] }, { ...before, rtMr2: [] });
    chmodSync(folder.path("app/main.js"), 0o755);
    notDeepEqual((await folder.build()).accept.rtMr2, after.rtMr2);
  });

  it("packs links, linked packages, empty folders and odd names, and leaves out what no service reads", async (t) => {
    const folder = new ImageFolder(t, INPUTS, {
      "app/empty/": "",
      "app/a 'b'\n-é": "odd",
      "app/.git/config": "token",
      "app/.npmrc": "token",
      "app/.env.example": "",
      "app/node_modules/.modules.yaml": "prunedAt",
      "app/node_modules/.bin/local": "-> ../local/cli.js",
      "app/node_modules/.bin/pruned": "-> ../pruned/cli.js",
      "app/node_modules/.pnpm/dep/.env": "fixture",
      "app/node_modules/dep": "-> .pnpm/dep",
      "app/node_modules/local": "-> ../../local",
      "local/package.json": "{}",
      "local/cli.js": "cli",
      "local/node_modules/app": "-> ../../app",
    });
    const server = createServer().listen(folder.path("app/socket"));
    await once(server, "listening");
    await folder.build().finally(() => server.close());
    deepEqual(entriesBelow(folder, "app/"), {
      ".env.example": "",
      "a 'b'\n-é": "odd",
      "empty/": "",
      "main.js": INPUTS["app/main.js"],
      "node_modules/": "",
      "node_modules/.bin/": "",
      "node_modules/.bin/local": "-> ../local/cli.js",
      "node_modules/.pnpm/": "",
      "node_modules/.pnpm/dep/": "",
      "node_modules/.pnpm/dep/.env": "fixture",
      "node_modules/dep": "-> .pnpm/dep",
      "node_modules/local/": "",
      "node_modules/local/cli.js": "cli",
      "node_modules/local/node_modules/": "",
      "node_modules/local/node_modules/app": "-> ../../..",
      "node_modules/local/package.json": "{}",
    });
  });

  it("leaves out `out` if it is inside `app`", async (t) => {
    const folder = new ImageFolder(t);
    const options = { out: folder.path("app/build/image") };
    deepEqual(await folder.build(options), await folder.build(options));
  });

  it("packs the loader, the libraries of Node.js and of addons, and modules after their dependencies", async (t) => {
    const folder = new ImageFolder(t);
    rmSync(folder.path("modules/kernel/tsm.ko"));
    folder.write({
      "modules/kernel/tsm.ko.gz": gzipSync(tinyModule("configfs")),
      "ld.so": tinyElf(),
      "runtime/bin/node": tinyElf({
        interpreter: folder.path("ld.so"),
        needed: ["liba.so", "libc.tiny.so"],
        runPath: "$ORIGIN/../lib",
      }),
      "runtime/lib/liba.so": tinyElf({ needed: ["libb.so", "liba.so"] }),
      "runtime/lib/libb.so": tinyElf(),
      "app/addon.node": tinyElf({ needed: ["libc.tiny.so", "libown.so"], runPath: "$ORIGIN/own" }),
      "app/own/libown.so": tinyElf({ needed: ["libsystem.so"], runPath: folder.path("system") }),
      "system/libsystem.so": tinyElf(),
      "app/musl.node": tinyElf({ needed: ["libc.musl-x86_64.so.1"] }),
      "app/windows.node": "MZ",
    });
    await folder.build({ files: { "/etc/hosts": folder.path("app/main.js") } });
    const entries = folder.unpack();
    deepEqual(Object.keys(entriesBelow(folder, "lib/")), ["liba.so", "libb.so", "libc.tiny.so", "libsystem.so"]);
    ok(entries.has(folder.path("ld.so").slice(1)));
    equal(entries.get("etc/hosts"), INPUTS["app/main.js"]);
    equal(entries.get("mosaik/tsm.ko"), tinyModule("configfs"));
    deepEqual(entries.get("init")?.match(/\w+(?=\.ko)/g), ["configfs", "tsm", "tdx_guest"]);
  });

  it("rejects bad options, and keeps the previous image", async (t) => {
    const folder = new ImageFolder(t, INPUTS, {
      dynamic: tinyElf({ interpreter: "/lib/ld.so" }),
      bare: tinyElf(),
      "tools/init": "",
      huge: "",
    });
    truncateSync(folder.path("huge"), 2 ** 30);
    await folder.build();
    const before = OUTPUTS.map((name) => folder.read(`out/${name}`));
    const unsafe =
      "NODE_OPTIONS LD_PRELOAD OPENSSL_CONF PATH GLIBC_TUNABLES GCONV_PATH MOSAIK_TICKET_PROGRAM MOSAIK_REQUIRE";
    const cases: readonly (readonly [object, RegExp])[] = [
      ...unsafe.split(" ").map((name) => [{ hostEnv: [name] }, /would let the host control the guest/] as const),
      [{ hostEnv: ["A;B"] }, /`hostEnv` must list only names/],
      [{ hostEnv: ["A"], env: { A: "" } }, /`env` also sets/],
      [{ env: { "A B": "" } }, /`env` must have names/],
      [{ args: ["\0"] }, /`args\[0\]` must be .* without NUL/],
      [{ memory: 1 }, /`memory` is unknown/],
      [{ cpus: 0 }, /`cpus` must be an integer from 1/],
      [{ entry: "missing.js" }, /`entry` cannot be read: ENOENT/],
      [{ entry: "../kernel" }, /`entry` must be a file in `app`/],
      [{ app: folder.path("kernel") }, /`app` must be a folder/],
      [{ out: folder.path("app") }, /`out` must not be the same folder/],
      [{ out: folder.path("kernel") }, /`out` cannot be written/],
      [{ modules: folder.path("app") }, /has no modules.builtin/],
      [{ busybox: folder.path("dynamic") }, /must be statically linked/],
      [{ busybox: folder.path("bare") }, /lacks the commands sh, base64/],
      [{ node: folder.path("kernel") }, /`node` must be a Linux executable/],
      [{ files: { "/bin/sh": "x" } }, /is reserved/],
      [{ files: { "/sbin": folder.path("tools") } }, /\/sbin\/init, which is reserved/],
      [{ env: { MOSAIK_SECRETS_FILE: "/x" } }, /through `hostEnv`/],
      [{ env: { MOSAIK_SECRET: "x" } }, /through `hostEnv`/],
      [{ env: { MOSAIK_TOKEN_FILE: "x" } }, /through `hostEnv`/],
      [{ env: { MOSAIK_ISSUER_KEY_FILE: "x" } }, /through `hostEnv`/],
      [{ args: ["x".repeat(140_000)] }, /must be at most 122880 bytes/],
      [{ out: folder.root }, /which the build would overwrite/],
      [{ files: { "/a/../init": "x" } }, /normalized absolute paths/],
      [{ files: { "/app/main.js/x": folder.path("bare") } }, /collides with the image's own \/app\/main.js/],
      [{ files: { "/huge": folder.path("huge") } }, /too large for an image/],
    ];
    for (const [options, message] of cases)
      await rejects(folder.build(options as Partial<ImageOptions>), { code: "bad-option", message });
    deepEqual(
      OUTPUTS.map((name) => folder.read(`out/${name}`)),
      before,
    );
  });

  it("rejects secrets, links that leave the image, and unsuitable kernels", async (t) => {
    const cases: readonly (readonly [Files, RegExp])[] = [
      [{ "app/config/.env.production": "" }, /\.env\.production, but the host can read the image/],
      [{ "app/node_modules/a": "-> ../../a", "a/package.json": "", "a/.env": "" }, /\.env, but the host can read/],
      [{ "app/data/identity": encodeSecret(new Uint8Array(32)) }, /a node's private key/],
      [{ "app/link": "-> ../kernel" }, /outside the image/],
      [{ "app/node_modules/a": "-> ../../node_modules/.pnpm/a", "node_modules/.pnpm/a/": "" }, /pnpm deploy/],
      [{ "app/a.node": tinyElf({ needed: ["libmissing.so"] }) }, /needs the missing library libmissing.so/],
      [{ "modules/kernel/tsm.ko": tinyModule("", "6.1.0") }, /must belong to the kernel, 6.12.0/],
      [{ "modules/kernel/tsm.ko": tinyModule("other") }, /lacks other/],
    ];
    for (const [files, message] of cases)
      await rejects(new ImageFolder(t, INPUTS, files).build(), { code: "bad-option", message });
    const folder = new ImageFolder(t);
    rmSync(folder.path("modules/kernel/tdx-guest.ko"));
    await rejects(folder.build(), { code: "bad-option", message: /use a kernel with CONFIG_TDX_GUEST_DRIVER/ });
  });

  it("rejects an image that the guest's memory cannot unpack", async (t) => {
    const folder = new ImageFolder(t, INPUTS, { "app/large": "" });
    truncateSync(folder.path("app/large"), 85 * 2 ** 20);
    await rejects(folder.build({ memoryMiB: 512 }), /`memoryMiB` must be at least 514 to unpack this image, got 512/);
  });

  it("leaves no description of another image if it cannot replace a file", async (t) => {
    const folder = new ImageFolder(t);
    await folder.build();
    rmSync(folder.path("out/initrd"));
    folder.write({ "out/initrd/": "" });
    await rejects(folder.build(), /`out` cannot be written/);
    deepEqual(readdirSync(folder.path("out")).sort(), ["firmware", "initrd", "kernel"]);
  });

  it("detects a file that changes after it was read", (t) => {
    const folder = new ImageFolder(t);
    const inputs = new InputFiles();
    inputs.read("app", folder.path("app/main.js"));
    inputs.checkUnchanged();
    folder.write({ "app/main.js": "" });
    throws(() => inputs.checkUnchanged(), /main.js, which changed during the build/);
  });
});

describe("launch.sh", () => {
  const QEMU = `#!/bin/sh\n[ "$2" != help ] || exec echo tdx-guest\nprintf '%s\\n' "$@"\ncat /dev/fd/3 >passed\n`;

  async function launcher(folder: ImageFolder, options: Partial<ImageOptions> = {}) {
    folder.write({ "bin/qemu-system-x86_64": QEMU, "bin/link.sh": "-> ../out/launch.sh" });
    chmodSync(folder.path("bin/qemu-system-x86_64"), 0o755);
    await folder.build(options);
    const PATH = `${folder.path("bin")}:${process.env["PATH"]}`;
    return (args: readonly string[], env = {}) =>
      spawnSync("bin/link.sh", args, { cwd: folder.root, env: { PATH, ...env }, encoding: "utf8" });
  }

  it("starts a TDX guest, with forwarded ports and additional QEMU options", async (t) => {
    const folder = new ImageFolder(t);
    const launch = await launcher(folder);
    const forwards = ["--forward", "7001:7000", "--forward", "0.0.0.0:80:8080"];
    const args = launch([...forwards, "--qgs", "/run/q, s", "--", "-name", "a b"]).stdout.split("\n");
    const after = (option: string): string => args[args.indexOf(option) + 1] ?? "";
    deepEqual(JSON.parse(after("-object")), {
      "qom-type": "tdx-guest",
      id: "tdx0",
      "sept-ve-disable": true,
      "quote-generation-socket": { type: "unix", path: "/run/q, s" },
    });
    match(after("-machine"), /^q35,.*confidential-guest-support=tdx0/);
    equal(after("-netdev"), "user,id=net0,hostfwd=tcp:127.0.0.1:7001-:7000,hostfwd=tcp:0.0.0.0:80-:8080");
    deepEqual([after("-initrd"), after("-name")], [folder.path("out/initrd"), "a b"]);
    match(launch(["--qgs", "3:4050"]).stdout, /\{"type":"vsock","cid":"3","port":"4050"\}\}\n/);
    for (const wrong of [["--forward"], ["--forward", "1:2,restrict=on"], ["--qgs", '/a"b'], ["-m"]])
      equal(launch(wrong).status, 2, `${wrong}`);
  });

  it("passes `hostEnv`, `env` and `args` to the service unchanged, and nothing on QEMU's command line", async (t) => {
    const folder = new ImageFolder(t);
    const hostEnv = ["EMPTY", "UNSET", "VALUE"];
    const launch = await launcher(folder, { hostEnv, env: { FIXED: AWKWARD }, args: [AWKWARD, ""] });
    const { stdout } = launch(["--no-tdx"], { VALUE: AWKWARD, EMPTY: "", OTHER: "2" });
    ok(stdout.includes("\ntcg\n") && !/tdx0|echo f/.test(stdout));
    const [, words] = /^env -i (.*) \|\| status/ms.exec(folder.unpack().get("init") ?? "") ?? [];
    const script = `${hostEnvLines(hostEnv, folder.path("passed"))}\nprintf '%s\\0' ${words}`;
    deepEqual(execFileSync("sh", ["-euc", script], { encoding: "utf8" }).split("\0").slice(0, -1), [
      ...["EMPTY=", `VALUE=${AWKWARD}`, `FIXED=${AWKWARD}`, "HOME=/root", "LD_LIBRARY_PATH=/lib", "PATH=/usr/bin:/bin"],
      ...["/usr/bin/node", "/app/main.js", AWKWARD, ""],
    ]);
  });
});
