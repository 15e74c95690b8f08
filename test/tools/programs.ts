import { spawnSync } from "node:child_process";
import { MissingPeer } from "../../bench/harness.ts";
import { debianProgram, type Program } from "../../bench/installed.ts";

/** A program that is no part of Node or npm, and the tests that need it. */
export interface Tool {
  readonly name: string;
  readonly tests: string;
  /** On the path, or unpacked from its Debian package. @throws MissingPeer */
  readonly find: () => Program;
}

export const TOOLS: readonly Tool[] = [
  { name: "openssl", tests: "test/tools/openssl.tools.ts", find: findOpenssl },
  { name: "openssl", tests: "test/tools/tickets.tools.ts", find: findOpenssl },
  { name: "openssl", tests: "test/tools/chains-openssl.tools.ts", find: findOpenssl },
  { name: "go", tests: "test/tools/chains-go.tools.ts", find: findGo },
  {
    name: "promtool",
    tests: "test/tools/promtool.tools.ts",
    find: () => debianProgram("prometheus", ["bin", "promtool"], /version (\S+)/),
  },
  {
    name: "prometheus",
    tests: "test/tools/prometheus.tools.ts",
    find: () => debianProgram("prometheus", ["bin", "prometheus"], /version (\S+)/),
  },
  { name: "chromium", tests: "test/tools/chromium.tools.ts", find: findBrowser },
  { name: "strace", tests: "test/tools/own-store.tools.ts", find: findTracer },
  {
    name: "script",
    tests: "test/tools/terminal.tools.ts",
    find: () => debianProgram("bsdutils", ["bin", "script"], /util-linux (\S+)/),
  },
];

/** For the tests of that tool, which run only where it is. */
export function tool(name: string): Program {
  const found = TOOLS.find((one) => one.name === name);
  if (found === undefined) throw new Error(`no such tool: ${name}`);
  return found.find();
}

function findOpenssl(): Program {
  return debianProgram("openssl", ["bin", "openssl"], /^OpenSSL (\S+)/, "version");
}

/** The toolchain is too large to download for one test. */
function findGo(): Program {
  const { stdout, status } = spawnSync("go", ["version"], { encoding: "utf8" });
  if (status !== 0) throw new MissingPeer("go was not found");
  return { path: "go", version: /go(\d\S+)/.exec(stdout)?.[1] ?? "", env: process.env };
}

/** A browser needs too many libraries to be unpacked beside the checkout. So it is installed, which only root can do. */
function findBrowser(): Program {
  const isHere = spawnSync("chromium", ["--version"], { stdio: "ignore" }).status === 0;
  if (!isHere && process.getuid?.() === 0) {
    const env = { ...process.env, DEBIAN_FRONTEND: "noninteractive" };
    for (const args of [["update"], ["install", "-y", "--no-install-recommends", "chromium"]]) {
      spawnSync("apt-get", ["-q", ...args], { stdio: ["ignore", 2, 2], env });
    }
  }
  const { stdout, status } = spawnSync("chromium", ["--version"], { encoding: "utf8" });
  if (status !== 0) throw new MissingPeer("chromium is not here, and cannot be installed");
  const path = spawnSync("which", ["chromium"], { encoding: "utf8" }).stdout.trim();
  return { path, version: /Chromium (\S+)/.exec(stdout)?.[1] ?? "", env: process.env };
}

/** A container may have `strace` and forbid tracing. */
function findTracer(): Program {
  const found = debianProgram("strace", ["bin", "strace"], /version (\S+)/);
  const { status, stderr } = spawnSync(found.path, ["-o", "/dev/null", "true"], { encoding: "utf8" });
  if (status !== 0) throw new MissingPeer(`strace cannot trace here: ${stderr.trim().split("\n")[0]}`);
  return found;
}
