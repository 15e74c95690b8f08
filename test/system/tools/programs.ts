import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { MissingPeer } from "../../../bench/harness.ts";
import { debianProgram, goProgram, type Program } from "../../../bench/installed.ts";
import { ADMIN_ENV } from "../namespaces/namespaces.ts";
import { findDeno, findHaproxy, findNginx } from "./proxy-programs.ts";
import { withCheckers } from "./python-checkers.ts";
import { findRclone } from "./s3-server.ts";
import { findDrivers, findMigrationTools, findSqlTools } from "./sql-packages.ts";

/** A program that is no part of Node or npm, and the tests that need it. */
export interface Tool {
  readonly name: string;
  readonly tests: string;
  /** On the path, or unpacked from its Debian package. @throws MissingPeer */
  readonly find: () => Program;
}

export const TOOLS: readonly Tool[] = [
  { name: "openssl", tests: "test/system/tools/openssl.tools.ts", find: findOpenssl },
  { name: "openssl", tests: "test/system/tools/tickets.tools.ts", find: findOpenssl },
  { name: "openssl", tests: "test/system/tools/chains-openssl.tools.ts", find: findOpenssl },
  { name: "go", tests: "test/system/tools/chains-go.tools.ts", find: findGo },
  { name: "promtool", tests: "test/system/tools/promtool.tools.ts", find: findPromtool },
  { name: "promtool", tests: "test/system/tools/paging.tools.ts", find: findPromtool },
  { name: "promtool", tests: "test/system/tools/service-monitor.tools.ts", find: findPromtool },
  {
    name: "prometheus",
    tests: "test/system/tools/prometheus.tools.ts",
    find: () => debianProgram("prometheus", ["bin", "prometheus"], /version (\S+)/),
  },
  { name: "chromium", tests: "test/system/tools/chromium.tools.ts", find: findBrowser },
  { name: "chromium", tests: "test/system/tools/dashboard-outage.tools.ts", find: findBrowser },
  { name: "chromium", tests: "test/system/tools/bull-board.tools.ts", find: findBrowser },
  { name: "strace", tests: "test/system/tools/own-store.tools.ts", find: findTracer },
  { name: "strace", tests: "test/system/tools/disk-faults.tools.ts", find: findTracer },
  {
    name: "script",
    tests: "test/system/tools/terminal.tools.ts",
    find: () => debianProgram("bsdutils", ["bin", "script"], /util-linux (\S+)/),
  },
  { name: "curl", tests: "test/system/tools/curl.tools.ts", find: () => findOrInstall("curl", "curl") },
  {
    name: "python",
    tests: "test/system/tools/python-worker.tools.ts",
    find: () => findOrInstall("python3", "python3"),
  },
  { name: "python", tests: "test/system/tools/both-clients.tools.ts", find: () => findOrInstall("python3", "python3") },
  {
    name: "ruff and mypy",
    tests: "test/system/tools/python-client.tools.ts",
    find: () => withCheckers(tool("python")),
  },
  {
    name: "sql-drivers",
    tests: "test/system/tools/sql-drivers.tools.ts",
    find: () => findDrivers(tool("python")).python,
  },
  {
    name: "sql-drivers",
    tests: "test/system/tools/sql-typeorm.tools.ts",
    find: () => findDrivers(tool("python")).python,
  },
  { name: "libsql", tests: "test/system/tools/sql-tools.tools.ts", find: () => findSqlTools(tool("python")) },
  { name: "libsql for Go", tests: "test/system/tools/sql-go.tools.ts", find: findGoClient },
  {
    name: "migration tools",
    tests: "test/system/tools/sql-migrations.tools.ts",
    find: () => findMigrationTools(tool("python")).python,
  },
  { name: "rclone", tests: "test/system/tools/backup-bucket.tools.ts", find: findRclone },
  { name: "rclone", tests: "test/system/tools/backup-drill.tools.ts", find: findRclone },
  { name: "zeroconf", tests: "test/system/namespaces/mdns.tools.ts", find: findZeroconf },
  { name: "nft", tests: "test/system/namespaces/namespaces.tools.ts", find: findNamespaces },
  { name: "libtorrent", tests: "test/system/namespaces/dht.tools.ts", find: findLibtorrent },
  { name: "nft", tests: "test/system/namespaces/relay.tools.ts", find: findNamespaces },
  { name: "tmux", tests: "test/system/namespaces/chat.tools.ts", find: findTmux },
  { name: "nginx", tests: "test/system/tools/nginx-kills.tools.ts", find: findNginxAndClients },
  { name: "nginx", tests: "test/system/namespaces/order-book.tools.ts", find: findNginxAndBrowser },
  { name: "haproxy", tests: "test/system/tools/frozen-server.tools.ts", find: findBothProxies },
  { name: "haproxy", tests: "test/system/tools/rolling-restarts.tools.ts", find: findHaproxy },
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

function findPromtool(): Program {
  return debianProgram("prometheus", ["bin", "promtool"], /version (\S+)/);
}

function findNginxAndClients(): Program {
  findDeno();
  tool("python");
  return findNginx();
}

function findNginxAndBrowser(): Program {
  findNamespaces();
  findBrowser();
  return findNginx();
}

function findBothProxies(): Program {
  findNginx();
  return findHaproxy();
}

/** The toolchain is too large to download for one test. */
function findGo(): Program {
  const { stdout, status } = spawnSync("go", ["version"], { encoding: "utf8" });
  if (status !== 0) throw new MissingPeer("go was not found");
  return { path: "go", version: /go(\d\S+)/.exec(stdout)?.[1] ?? "", env: process.env };
}

function findGoClient(): Program {
  const folder = join(import.meta.dirname, "libsql-go");
  const version = /libsql-client-go v(\S+)/.exec(readFileSync(join(folder, "go.mod"), "utf8"))?.[1] ?? "";
  return { path: goProgram(folder), version, env: process.env };
}

/** A browser needs too many libraries to be unpacked beside the checkout. */
function findBrowser(): Program {
  if (spawnSync("chromium", ["--version"], { stdio: "ignore" }).status !== 0) install("chromium");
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

/** `ip`, `nft`, and a kernel that lets this user build what test/system/namespaces needs. */
export function findNamespaces(): Program {
  const run = (script: string) => spawnSync("sh", ["-c", script], { encoding: "utf8", env: ADMIN_ENV });
  if (run("ip -V && nft -v").status !== 0) install("iproute2", "nftables");
  const { stdout, stderr, status } = run(`unshare --map-root-user --net sh -ec '
    ip link add switch type bridge
    ip link add type veth
    nft "table ip t { chain c { type nat hook postrouting priority srcnat; ct state new masquerade fully-random; }; }"
    nft -v'`);
  if (status !== 0) throw new MissingPeer(`no network namespaces with NAT: ${stderr.trim().split("\n")[0]}`);
  return { path: "nft", version: /v(\d\S+)/.exec(stdout)?.[1] ?? "", env: ADMIN_ENV };
}

function findTmux(): Program {
  findNamespaces();
  const probe = () => spawnSync("tmux", ["-V"], { encoding: "utf8" });
  if (probe().status !== 0) install("tmux");
  const { stdout, status } = probe();
  if (status !== 0) throw new MissingPeer("tmux was not found, and cannot be installed");
  return { path: "tmux", version: /tmux (\S+)/.exec(stdout)?.[1] ?? "", env: process.env };
}

export function findQemu(): Program {
  return findOrInstall("qemu-system-x86_64", "qemu-system-x86");
}

/** What test/system/guests needs to build images, and to boot them. */
export function findGuestTools(): void {
  if (process.getuid?.() !== 0) throw new MissingPeer("only root can build the image of a guest");
  findQemu();
  const programs = "qemu-img mmdebstrap cpio depmod mke2fs ip ssh";
  const isComplete = () => spawnSync("which", programs.split(" "), { env: ADMIN_ENV }).status === 0;
  if (!isComplete()) install("qemu-utils", "mmdebstrap", "cpio", "kmod", "e2fsprogs", "iproute2", "openssh-client");
  if (!isComplete()) throw new MissingPeer(`one of these was not found, and cannot be installed: ${programs}`);
}

export function findWine(): Program {
  findNamespaces();
  return findOrInstall("wine", "wine");
}

/** A TPM in software. With one, a guest without TDX still logs what it boots. */
export function findSwtpm(): Program {
  return findOrInstall("swtpm", "swtpm");
}

function findOrInstall(path: string, debianPackage: string): Program {
  const probe = () => spawnSync(path, ["--version"], { encoding: "utf8" });
  if (probe().status !== 0) install(debianPackage);
  const { stdout, status } = probe();
  if (status !== 0) throw new MissingPeer(`${path} was not found, and cannot be installed`);
  return { path, version: /(?:version|^\w+) (\d[\d.]*)/.exec(stdout)?.[1] ?? "", env: process.env };
}

/** Returns a Python that can import `zeroconf`. Run it only in test/system/namespaces. */
export function findZeroconf(): Program {
  return findPythonWith("zeroconf");
}

/** Returns a Python that can import `libtorrent`. Run it only in test/system/namespaces. */
export function findLibtorrent(): Program {
  return findPythonWith("libtorrent");
}

/** It is unpacked and not installed, because installing it would start a service on this host. Run it only in test/system/namespaces. */
export function findAvahi(): Program {
  findNamespaces();
  const libraries = ["libavahi-core7", "libavahi-common3", "libdaemon0"];
  return debianProgram(["avahi-daemon", ...libraries], ["sbin", "avahi-daemon"], /avahi-daemon (\S+)/);
}

function findPythonWith(module: string): Program {
  findNamespaces();
  // Debian installs modules only for its own Python, which may not be the first on the path.
  const path = "/usr/bin/python3";
  const probe = () => spawnSync(path, ["-c", `import ${module}; print(${module}.__version__)`], { encoding: "utf8" });
  let result = probe();
  if (result.status !== 0) {
    install(`python3-${module}`);
    result = probe();
  }
  if (result.status !== 0) throw new MissingPeer(`python3-${module} was not found, and cannot be installed`);
  return { path, version: result.stdout.trim(), env: process.env };
}

let hasPackageLists = false;

/** Tries to install Debian packages, which only root can do. */
function install(...packages: readonly string[]): void {
  if (process.getuid?.() !== 0) return;
  const env = { ...process.env, DEBIAN_FRONTEND: "noninteractive" };
  const aptGet = (...args: string[]) => spawnSync("apt-get", ["-q", ...args], { stdio: ["ignore", 2, 2], env });
  if (!hasPackageLists) hasPackageLists = aptGet("update").status === 0;
  // Another test file may be installing its own packages.
  aptGet("install", "-o", "DPkg::Lock::Timeout=300", "-y", "--no-install-recommends", ...packages);
}
