import { equal } from "node:assert/strict";
import { mkdirSync, mkdtempSync, readFileSync, realpathSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import type { TestContext } from "node:test";
import { APPLETS } from "../../../src/tdx/image/guest-scripts.ts";
import { buildImage, type ImageOptions } from "../../../src/tdx/index.ts";
import { tinyFirmware, tinyKernel } from "./boot-files.ts";
import { tinyElf } from "./tiny-elf.ts";

/** Contents by relative path. A path that ends in `/` is a folder, and a text that starts with `-> ` is a link. */
export type Files = Readonly<Record<string, string | Buffer>>;

export const tinyModule = (depends = "", release = "6.12.0"): string =>
  `\0depends=${depends}\0vermagic=${release} SMP\0`;

function kernelWithRelease(): Buffer {
  const kernel = tinyKernel();
  kernel.writeUInt16LE(0x100, 0x20e);
  kernel.write("6.12.0 (builder)", 0x300);
  return kernel;
}

export const INPUTS: Files = {
  "app/main.js": "console.log(1);\n",
  firmware: tinyFirmware(),
  kernel: kernelWithRelease(),
  busybox: Buffer.concat([tinyElf(), Buffer.from(`\0${APPLETS.join("\0")}\0`)]),
  "runtime/bin/node": tinyElf({ needed: ["libc.tiny.so"], runPath: "$ORIGIN/../lib" }),
  "runtime/lib/libc.tiny.so": tinyElf(),
  "modules/modules.builtin": "kernel/virtio_pci.ko\nkernel/af_packet.ko\nkernel/virtio_net.ko\nkernel/qemu_fw_cfg.ko\n",
  "modules/kernel/tdx-guest.ko": tinyModule("tsm"),
  "modules/kernel/tsm.ko": tinyModule("configfs"),
  "modules/kernel/configfs.ko": tinyModule(),
  "modules/kernel/unused.ko": tinyModule(),
};

/** A temporary folder with tiny inputs for `buildImage`. */
export class ImageFolder {
  readonly root: string = realpathSync(mkdtempSync(join(tmpdir(), "mosaik-image, ")));
  readonly options: ImageOptions = {
    entry: "main.js",
    app: this.path("app"),
    kernel: this.path("kernel"),
    modules: this.path("modules"),
    firmware: this.path("firmware"),
    busybox: this.path("busybox"),
    node: this.path("runtime/bin/node"),
    out: this.path("out"),
  };

  constructor(t: TestContext, ...files: readonly Files[]) {
    t.after(() => rmSync(this.root, { recursive: true }));
    for (const some of files.length > 0 ? files : [INPUTS]) this.write(some);
  }

  path(relative: string): string {
    return join(this.root, relative);
  }

  write(files: Files): void {
    for (const [name, content] of Object.entries(files)) {
      const path = this.path(name);
      mkdirSync(name.endsWith("/") ? path : dirname(path), { recursive: true });
      if (typeof content === "string" && content.startsWith("-> ")) symlinkSync(content.slice(3), path);
      else if (!name.endsWith("/")) writeFileSync(path, content);
    }
  }

  build(options: Partial<ImageOptions> = {}): ReturnType<typeof buildImage> {
    return buildImage({ ...this.options, ...options });
  }

  read(relative: string): Buffer {
    return readFileSync(this.path(relative));
  }

  /** The entries of the initrd in their order, in the notation of `Files`. */
  unpack(): ReadonlyMap<string, string> {
    const archive = this.read("out/initrd");
    const entries = new Map<string, string>();
    for (let at = 0; ; ) {
      const field = (index: number): number =>
        Number.parseInt(archive.toString("latin1", at + 6 + 8 * index, at + 14 + 8 * index), 16);
      const name = archive.toString("utf8", at + 110, at + 109 + field(11));
      if (name === "TRAILER!!!") return entries;
      equal(field(2) + field(3) + field(5), 0, "owners and times are zero");
      const start = (at + 110 + field(11) + 3) & ~3;
      const type = field(1) >> 12;
      entries.set(
        type === 4 ? `${name}/` : name,
        `${type === 10 ? "-> " : ""}${archive.toString("utf8", start, start + field(6))}`,
      );
      at = (start + field(6) + 3) & ~3;
    }
  }
}
