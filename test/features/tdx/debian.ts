/**
 * Gets the files of a guest from the Debian mirror that this host's apt uses. Nothing is installed: apt keeps its lists in a private folder,
 * checks their signatures and the packages' checksums, and the packages are only unpacked.
 */
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { MissingPeer } from "../../../bench/harness.ts";

const CACHE = join(process.env.XDG_CACHE_HOME ?? join(homedir(), ".cache"), "mosaik-tdx");
const KEYRING = "/usr/share/keyrings/debian-archive-keyring.gpg";
/** The archive of each suite. Debian 12 has the kernel 6.12 only among its security updates. */
const ARCHIVES = { bookworm: "debian", "bookworm-security": "debian-security", trixie: "debian" } as const;

export interface DebianFiles {
  /** Debian 12's cloud kernel 6.12. */
  readonly kernel: string;
  /** The folder `lib/modules/VERSION` of that kernel. It has no `modules.dep`, which only an installation generates. */
  readonly modules: string;
  readonly busybox: string;
  /** `OVMF.fd` of Debian 13. Debian 12's firmware predates measured TDX boot. */
  readonly firmware: string;
}

type Apt = (program: string, ...args: string[]) => string;

/** Returns paths in a cache outside the repository. The first call downloads about 60 MB. @throws MissingPeer */
export function debianFiles(): DebianFiles {
  const linux = unpacked("bookworm-security", (apt) => [cloudKernel(apt)]);
  const bookworm = unpacked("bookworm", () => ["busybox-static"]);
  const trixie = unpacked("trixie", () => ["ovmf"]);
  const modules = existing(linux, "lib/modules", "usr/lib/modules");
  const [version = ""] = readdirSync(modules);
  return {
    kernel: existing(linux, `boot/vmlinuz-${version}`),
    modules: join(modules, version),
    busybox: existing(bookworm, "bin/busybox", "usr/bin/busybox"),
    firmware: existing(trixie, "usr/share/ovmf/OVMF.fd"),
  };
}

function cloudKernel(apt: Apt): string {
  const name = /Depends: (linux-image-\S+)/.exec(apt("apt-cache", "depends", "linux-image-6.12-cloud-amd64"))?.[1];
  if (name === undefined) throw new MissingPeer("the Debian mirror has no linux-image-6.12-cloud-amd64");
  return name;
}

/** The folder appears by a rename, so that concurrent tests never see half of it. */
function unpacked(suite: keyof typeof ARCHIVES, packages: (apt: Apt) => readonly string[]): string {
  const folder = join(CACHE, suite);
  if (existsSync(folder)) return folder;
  mkdirSync(CACHE, { recursive: true });
  const work = mkdtempSync(`${folder}-`);
  try {
    const apt = privateApt(suite, work);
    apt("apt-get", "update", "--error-on=any");
    apt("apt-get", "download", ...packages(apt));
    for (const name of readdirSync(work)) if (name.endsWith(".deb")) run("dpkg-deb", ["-x", name, "root"], work);
    if (!existsSync(folder)) renameSync(join(work, "root"), folder);
    return folder;
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
}

function privateApt(suite: keyof typeof ARCHIVES, work: string): Apt {
  const configured = run("apt-get", ["indextargets", "--no-release-info", "--format", "$(REPO_URI)"], work);
  const archive = ARCHIVES[suite];
  const mirror = configured.split("\n").find((uri) => uri.endsWith(`/${archive}/`));
  if (mirror === undefined) throw new MissingPeer(`apt has no mirror of ${archive} in its sources`);
  for (const name of ["lists/partial", "parts"]) mkdirSync(join(work, name), { recursive: true });
  writeFileSync(join(work, "status"), "");
  writeFileSync(join(work, "sources.list"), `deb [arch=amd64 signed-by=${KEYRING}] ${mirror} ${suite} main\n`);
  const options = [
    `Dir::Etc::SourceList=${work}/sources.list`,
    `Dir::Etc::SourceParts=${work}/parts`,
    `Dir::State::Lists=${work}/lists`,
    `Dir::State::Status=${work}/status`,
    `Dir::Cache=${work}`,
    "APT::Architecture=amd64",
  ].flatMap((option) => ["-o", option]);
  return (program, ...args) => run(program, [...options, ...args], work);
}

function run(program: string, args: readonly string[], cwd: string): string {
  const env = { ...process.env, LC_ALL: "C" };
  const { stdout, stderr, status, error } = spawnSync(program, args, { cwd, env, encoding: "utf8", timeout: 600_000 });
  if (status !== 0) throw new MissingPeer(`${program} failed: ${error?.message ?? stderr.trim()}`);
  return stdout;
}

function existing(folder: string, ...candidates: readonly string[]): string {
  const path = candidates.map((name) => join(folder, name)).find((one) => existsSync(one));
  if (path === undefined) throw new MissingPeer(`${folder} has no ${candidates[0]}. Delete it to download it again`);
  return path;
}
