// Boots the service once, and records what its disk receives and what its clients are told.
import { equal } from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { EventEmitter, once } from "node:events";
import { appendFileSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { kill, linesOf } from "../../../support/children.ts";
import { PATIENCE_MS, startQemu } from "../guest.ts";
import { baseImage, cached, GUEST_ADDRESS, kernel } from "../images.ts";
import { type DiskEvent, RecordingDisk } from "./disk.ts";
import type { Store } from "./shop.ts";

export const STORES: readonly Store[] = ["machine", "map", "database"];

/** Each `at` is the number of disk events before the host learned of something. A cut from then on must not undo it. */
export interface Recording {
  /** The disk before the boot. */
  readonly image: string;
  readonly events: readonly DiskEvent[];
  readonly ready: { readonly at: number; readonly nodeId: string };
  readonly writes: readonly Acknowledged[];
  /** Each one has at least the first `writeCount` of `writes`. */
  readonly backups: readonly { readonly at: number; readonly point: string; readonly writeCount: number }[];
}

export interface Acknowledged {
  readonly at: number;
  readonly store: Store;
  readonly id: number;
}

export interface Plan {
  readonly hasSyncs: boolean;
  /** Each round has a fixed number of writes, and lasts until a backup is stored. */
  readonly rounds: number;
}

const WRITES_PER_CALLER_AND_ROUND = 20;

/** The path of a read-only root disk. Its `init` mounts the kit and the recording disk, and runs serve.ts. */
export async function powerImage(): Promise<string> {
  const [base, linux] = await Promise.all([baseImage(), kernel()]);
  const script = `cp -a ${base}/root root; cp ${linux}/busybox root/; mkdir root/kit
apt-get download -q libeatmydata1; dpkg-deb -x *.deb library; cp -L library/usr/lib/*/libeatmydata.so root/
cat >root/init <<'END'
#!/bin/sh -e
/busybox mount -t proc proc /proc; /busybox mount -t tmpfs tmp /tmp
/busybox mount -t ext4 -o ro /dev/vdb /kit; /busybox mount -t ext4 /dev/vdc /mnt
/busybox ip link set lo up; /busybox ip address add ${GUEST_ADDRESS}/24 dev eth0; /busybox ip link set eth0 up
[ $syncs = true ] || export LD_PRELOAD=/libeatmydata.so
# The optimizing compilers cost more than they save under emulation.
/usr/local/bin/node --no-opt --no-maglev --liftoff-only /kit/project/serve.mjs
END
chmod +x root/init; mke2fs -q -t ext4 -O ^has_journal -d root root.img 400M; rm -r root library *.deb`;
  return join(await cached("power", script), "root.img");
}

/** @param folder - a new one, for the disk and `console.log` */
export async function record(folder: string, kitImage: string, { hasSyncs, rounds }: Plan): Promise<Recording> {
  const [image, live, socket] = [join(folder, "empty.img"), join(folder, "live.img"), join(folder, "disk.sock")];
  mkdirSync(folder);
  execFileSync("mke2fs", [..."-q -t ext4 -b 4096 -J size=16 -N 4096 -E lazy_itable_init=0".split(" "), image, "1G"]);
  execFileSync("cp", ["--sparse=always", image, live]);
  using disk = new RecordingDisk(live, socket);
  const drives = [`${await powerImage()},readonly=on`, `${kitImage},readonly=on`, `nbd+unix:///?socket=${socket}`];
  const qemu = await startQemu(
    [
      ..."-m 1024 -serial stdio -no-reboot".split(" "),
      ...drives.flatMap((drive) => ["-drive", `file=${drive},if=virtio,format=raw`]),
    ],
    ["panic=-1", "rootmode=ro", "start=/init", `syncs=${hasSyncs}`],
  );
  const printed = new EventEmitter();
  const stopped = new AbortController();
  qemu.once("exit", () => stopped.abort(new Error(`the guest has stopped: see ${folder}/console.log`)));
  const timer = setTimeout(() => qemu.kill("SIGKILL"), 2 * PATIENCE_MS);
  const { events } = disk;
  const writes: Acknowledged[] = [];
  const backups: Recording["backups"][number][] = [];
  // The next backup may have begun before the host sees this one, so only the one after that is sure to have the writes so far.
  const writeCounts: number[] = [];
  linesOf(qemu).on("line", (line) => {
    appendFileSync(join(folder, "console.log"), `${line}\n`);
    const [nodeId, point] = [/^ready (\S+)/.exec(line)?.[1], /"point": ?"([^"]+)"/.exec(line)?.[1]];
    if (nodeId !== undefined) printed.emit("ready", { at: events.length, nodeId });
    if (point === undefined) return;
    backups.push({ at: events.length, point, writeCount: writeCounts[backups.length] as number });
    writeCounts.push(writes.length);
    printed.emit("backup");
  });
  let nextId = 1;
  const call = async (store: Store): Promise<void> => {
    for (let count = 0; count < WRITES_PER_CALLER_AND_ROUND; count++) {
      const id = nextId++;
      await post(`${store}/${id}`, stopped.signal);
      writes.push({ at: events.length, store, id });
    }
  };
  const writeAll = (): Promise<unknown> => Promise.all([...STORES, ...STORES].map(call));
  try {
    const [ready] = await once(printed, "ready", stopped);
    await writeAll();
    writeCounts.push(writes.length, writes.length);
    await post("backups", stopped.signal);
    for (let round = 0; round < rounds; round++) await Promise.all([once(printed, "backup", stopped), writeAll()]);
    return { image, events, ready, writes, backups };
  } finally {
    clearTimeout(timer);
    await kill(qemu);
  }
}

async function post(path: string, signal: AbortSignal): Promise<void> {
  const options = { method: "POST", headers: { connection: "close" }, signal: AbortSignal.any([signal]) };
  equal((await fetch(`http://${GUEST_ADDRESS}:8080/${path}`, options)).status, 200);
}
