import { mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { posix } from "node:path";
import { badOption, wrongCall } from "../../env/index.ts";
import { guestKernel, measureBoot } from "../measure/index.ts";
import type { MeasurementRule } from "../measurements.ts";
import { FolderCopier } from "./folder-copier.ts";
import { APPLETS, COMMAND_LINE, dhcpScript, ETC_FILES, initScript } from "./guest-scripts.ts";
import { GuestTree } from "./guest-tree.ts";
import { type ImageOptions, type ImageSettings, imageSettings } from "./image-options.ts";
import { InputFiles } from "./input-files.ts";
import { type KernelModule, kernelModules } from "./kernel-modules.ts";
import { launchScript } from "./launch-script.ts";
import { addNode, readExecutable } from "./shared-libraries.ts";

/**
 * Packs a Node.js service as a TDX guest, and calculates its measurements. It runs on Linux, reads only local files,
 * and produces identical bytes from identical files. It blocks the event loop, so call it from a build script.
 *
 * The host can read the image, so it must not contain secrets: `.git` and `.npmrc` are left out, and files such as
 * `.env` are rejected.
 *
 * @returns `accept` for `tdxValidator`, as in `measurements.json`. Add `rtMr0`, which depends on the host
 * @throws `bad-option` if a file is missing or unsuitable, such as a kernel without the TDX driver
 * @experimental
 */
export async function buildImage(image: ImageOptions): Promise<{ readonly accept: Omit<MeasurementRule, "rtMr0"> }> {
  const settings = imageSettings(image);
  if (process.platform !== "linux")
    throw wrongCall("image", `\`buildImage\` needs Linux, but this is ${process.platform}: run it in a container`);
  const inputs = new InputFiles();
  const firmware = inputs.read("firmware", settings.firmware);
  const original = inputs.read("kernel", settings.kernel);
  const kernel = guestKernel({ firmware, kernel: original });
  const modules = kernelModules(inputs, settings.modules, original);
  // If `out` is inside `app`, the first build must see the same parent folders as later ones.
  writing(() => mkdirSync(settings.out, { recursive: true }));
  const out = inputs.realPath("out", settings.out);
  if (inputs.realPath("kernel", settings.kernel) === `${out}/kernel`)
    throw badOption("out", "must not be the folder of `kernel`, which the build would overwrite: use a subfolder");
  const initrd = guestTree(settings, inputs, modules, out).toArchive();
  inputs.checkUnchanged();
  const accept = measureBoot({ firmware, kernel, initrd, commandLine: COMMAND_LINE, memoryMiB: settings.memoryMiB });
  const descriptions = {
    "measurements.json": `${JSON.stringify({ accept }, undefined, 2)}\n`,
    "launch.sh": launchScript(settings),
  };
  writing(() => replaceFiles(out, { firmware, kernel, initrd }, descriptions));
  return { accept };
}

function guestTree(
  settings: ImageSettings,
  inputs: InputFiles,
  modules: readonly KernelModule[],
  out: string,
): GuestTree {
  const tree = new GuestTree(settings.memoryMiB);
  const addScript = (path: string, text: string): void =>
    tree.add("app", path, { kind: "executable", bytes: Buffer.from(text) });
  tree.add("busybox", "/bin/busybox", { kind: "executable", bytes: readBusyBox(inputs, settings.busybox) });
  tree.add("busybox", "/usr/bin/env", { kind: "link", bytes: Buffer.from("../../bin/busybox") });
  for (const path of ["/dev", "/proc", "/root", "/sys", "/tmp"]) tree.addFolder("app", path);
  for (const { name, bytes } of modules) tree.add("modules", `/mosaik/${name}.ko`, { kind: "file", bytes });

  inputs.list("app", settings.app);
  const copier = new FolderCopier(tree, inputs, out);
  copier.copy("app", settings.app, "/app");
  for (const path of Object.keys(settings.files).sort()) copier.copy("files", settings.files[path] as string, path);
  copier.addLinks();
  const entry = guestEntry(settings, inputs, tree);
  addNode(tree, inputs, settings.node);

  for (const [path, text] of Object.entries(ETC_FILES))
    if (!tree.entries.has(path)) tree.add("app", path, { kind: "file", bytes: Buffer.from(text) });
  addScript("/mosaik/dhcp", dhcpScript(!tree.entries.has("/etc/resolv.conf")));
  const moduleNames = modules.map(({ name }) => name);
  addScript("/init", initScript(settings, entry, moduleNames));
  return tree;
}

/** Returns the path of `entry` in the guest. */
function guestEntry({ app, entry }: ImageSettings, inputs: InputFiles, tree: GuestTree): string {
  const real = inputs.realPath("entry", posix.resolve(app, entry));
  const found = [...tree.entries].find(([path, { source }]) => source === real && path.startsWith("/app/"));
  if (found === undefined) throw badOption("entry", `must be a file in \`app\` and outside \`out\`, got ${entry}`);
  return found[0];
}

function readBusyBox(inputs: InputFiles, path: string): Buffer {
  const { interpreter, needed, bytes } = readExecutable(inputs, "busybox", path);
  const fix = "use the one in Debian's busybox-static";
  if (interpreter !== undefined || needed.length > 0)
    throw badOption("busybox", `must be statically linked, but ${path} is not: ${fix}`);
  const missing = APPLETS.filter((name) => !bytes.includes(`\0${name}\0`));
  if (missing.length > 0) throw badOption("busybox", `lacks the commands ${missing.join(", ")}: ${fix}`);
  return bytes;
}

/**
 * A failed write leaves the previous image intact. The descriptions are removed first and added last, so they never
 * describe another image.
 */
function replaceFiles(out: string, image: Record<string, Uint8Array>, descriptions: Record<string, string>): void {
  const staging = mkdtempSync(`${out}/.building-`);
  try {
    const files = Object.entries({ ...image, ...descriptions });
    for (const [name, content] of files)
      writeFileSync(`${staging}/${name}`, content, { mode: name.endsWith(".sh") ? 0o755 : 0o644 });
    for (const name of Object.keys(descriptions)) rmSync(`${out}/${name}`, { force: true });
    for (const [name] of files) renameSync(`${staging}/${name}`, `${out}/${name}`);
  } finally {
    rmSync(staging, { recursive: true, force: true });
  }
}

function writing(write: () => unknown): void {
  try {
    write();
  } catch (error) {
    throw badOption("out", `cannot be written: ${(error as Error).message}`);
  }
}
