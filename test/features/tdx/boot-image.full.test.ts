// Boots real images in QEMU's software emulation, inside network namespaces without a route to the outside.
import { deepEqual, doesNotMatch, equal, match, ok } from "node:assert/strict";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { build } from "esbuild";
import { COMMAND_LINE } from "../../../src/tdx/image/guest-scripts.ts";
import { buildImage } from "../../../src/tdx/index.ts";
import { endOf, linesOf, spawnProgram } from "../../support/children.ts";
import { ROOT } from "../../support/root.ts";
import { type Host, Namespaces } from "../../system/namespaces/namespaces.ts";
import { findNamespaces, findQemu } from "../../system/tools/programs.ts";
import { debianFiles } from "./debian.ts";

const AWKWARD = `a, b,,c 'd' "e" $(echo f) \`echo g\` $HOME \\n * é\nNODE_OPTIONS=--version\n\n`;
const SECRET = "a secret for the boot test";
const BANNER = 'import { createRequire as requireOf } from "node:module"; const require = requireOf(import.meta.url);';

async function setUp(t: TestContext): Promise<{ folder: string; host: Host }> {
  findNamespaces();
  findQemu();
  const folder = mkdtempSync(join(tmpdir(), "mosaik-boot, "));
  const world = new Namespaces();
  t.after(async () => {
    await world.close();
    rmSync(folder, { recursive: true });
  });
  return { folder, host: await world.host(await world.lan("198.51.100")) };
}

test("the image boots, its service joins a group on the host, and the guest powers off", async (t) => {
  const { folder, host } = await setUp(t);
  const [app, out] = [join(folder, "app"), join(folder, "image")];
  const entryPoints = [join(ROOT, "test/features/tdx/guest-service.ts")];
  const outfile = join(app, "main.mjs");
  await build({ entryPoints, outfile, bundle: true, platform: "node", format: "esm", banner: { js: BANNER } });
  const env = { MEASURED: AWKWARD, MOSAIK_LISTEN: "0.0.0.0:7000" };
  const passed = {
    MOSAIK_SECRET: SECRET,
    MOSAIK_BOOTSTRAP: `${host.address}:7000`,
    MOSAIK_ADVERTISE: `${host.address}:7001`,
    AWKWARD,
    EMPTY: "",
  };
  const [args, hostEnv] = [
    ["guest", AWKWARD, ""],
    [...Object.keys(passed), "UNSET"],
  ];
  await buildImage({ ...debianFiles(), app, entry: "main.mjs", out, args, env, hostEnv, memoryMiB: 1_024, cpus: 1 });

  const hostSettings = { MOSAIK_SECRET: SECRET, MOSAIK_LISTEN: `${host.address}:7000` };
  const member = host.spawn(process.execPath, [outfile, "host"], {
    env: { ...process.env, ...hostSettings },
    stdio: ["ignore", "pipe", "inherit"],
  });
  const report = linesOf(member)[Symbol.asyncIterator]().next();
  const launchArgs = ["--no-tdx", "--forward", `${host.address}:7001:7000`, "--", "-name", "boot-test"];
  const options = { cwd: "/", env: { ...process.env, ...passed, UNLISTED: "1" }, timeout: 600_000 };
  const guest = host.spawn(join(out, "launch.sh"), launchArgs, options);
  let commandLine = "";
  guest.stdout?.once("data", () => (commandLine = readFileSync(`/proc/${guest.pid}/cmdline`, "utf8")));
  const { exitCode, stdout, stderr } = await endOf(guest);

  equal(exitCode, 0, stderr);
  match(stdout, /this is not a TDX guest.*the service exited with status 7\n/s);
  ok(commandLine.includes("boot-test") && !commandLine.includes(SECRET));
  deepEqual(JSON.parse((await report).value), {
    args,
    env: { HOME: "/root", LD_LIBRARY_PATH: "/lib", PATH: "/usr/bin:/bin", ...env, ...passed },
    cwd: "/app",
    user: "root",
    stdin: "/dev/null",
    sysRq: "0",
    hasConfigFs: true,
    nameServers: "nameserver 10.0.2.3",
    addresses: ["127.0.0.1", "192.0.2.7"],
  });
});

test("examples/tdx builds and boots, and its producer sends nothing to a guest without TDX", {
  timeout: 600_000,
}, async (t) => {
  const { folder, host } = await setUp(t);
  const { kernel, modules, firmware, busybox } = debianFiles();
  const built = await endOf(spawnProgram("examples/tdx/build.ts", [kernel, modules, firmware, busybox, folder]));
  equal(built.exitCode, 0);

  const address = `${host.address}:7000`;
  const args = ["produce", join(folder, "measurements.json"), "https://127.0.0.1:8081"];
  const producer = host.spawnProgram("examples/tdx/main.ts", args, {
    MOSAIK_SECRET: SECRET,
    MOSAIK_LISTEN: address,
    RTMR0: "any",
  });
  const env = {
    ...process.env,
    MOSAIK_SECRET: SECRET,
    MOSAIK_BOOTSTRAP: address,
    MOSAIK_ADVERTISE: `${host.address}:7001`,
  };
  const guest = host.spawn(join(folder, "launch.sh"), ["--no-tdx", "--forward", `${host.address}:7001:7000`], { env });
  const ended = endOf(guest);
  const reports: string[] = [];
  for await (const line of linesOf(producer)) {
    if (guest.exitCode !== null || (line.startsWith("peers: 1") && reports.push(line) === 2)) break;
  }
  guest.kill();
  match((await ended).stdout, /this consumer has no ticket/);
  equal(reports[1], "peers: 1, admitted consumers: 0, records sent: 0");
});

test("a guest whose host gives it too little memory to unpack stops, and offers no shell", async (t) => {
  const { folder, host } = await setUp(t);
  const [app, out] = [join(folder, "app"), join(folder, "image")];
  mkdirSync(app);
  // The firmware must still be able to load the image, so its size must not depend on the version of Node.js.
  writeFileSync(join(app, "main.js"), Buffer.alloc(100 * 2 ** 20));
  const files = debianFiles();
  await buildImage({ ...files, node: files.busybox, app, entry: "main.js", out, cpus: 1 });
  // A kernel at a random address sometimes splits the free memory, so that the image cannot even be loaded.
  const qemu = ["-m", "400M", "-append", `${COMMAND_LINE} nokaslr`];
  const guest = host.spawn(join(out, "launch.sh"), ["--no-tdx", "--", ...qemu], { timeout: 120_000 });
  const { stdout } = await endOf(guest);
  match(stdout, /unpacking failed.*Kernel panic/s);
  doesNotMatch(stdout, /mosaik:|RSP:/);
});
