// What runs in the guest before the service. The host controls the console, DHCP and fw_cfg, so nothing from them may
// ever be run.
import type { ImageSettings } from "./image-options.ts";
import { GUEST_LIBRARIES, GUEST_NODE } from "./shared-libraries.ts";

/** The kernel's command line, which RTMR2 covers. */
export const COMMAND_LINE: string = [
  "console=ttyS0",
  // The console shows the reason for a panic, but no registers or stacks, which could hold secrets.
  "loglevel=1 printk.console_no_auto_verbose=1",
  // A break on the serial line would otherwise be a SysRq key.
  "sysctl.kernel.sysrq=0",
  // If `/init` cannot run, panic instead of trying `/bin/sh`.
  "init=/init",
  "oops=panic panic=-1",
  "nohibernate",
  // Seed the random number generator from the CPU, and never rely on a seed from the host.
  "random.trust_cpu=on random.trust_bootloader=off",
].join(" ");

/** The fw_cfg item with the values of `hostEnv`: one `NAME=BASE64` line for each variable that is set. */
export const HOST_ENV_ITEM = "opt/mosaik/env";

/** The BusyBox commands that the scripts use, apart from the shell's built-ins. */
export const APPLETS: readonly string[] =
  "sh base64 chmod env grep hostname ifconfig insmod ln mount poweroff route sed stty tr udhcpc".split(" ");

/** `files` can replace these. */
export const ETC_FILES: Readonly<Record<string, string>> = {
  "/etc/group": "root:x:0:\n",
  "/etc/hosts": "127.0.0.1 localhost guest\n::1 localhost\n",
  "/etc/nsswitch.conf": "passwd: files\ngroup: files\nhosts: files dns\n",
  "/etc/passwd": "root:x:0:0:root:/root:/bin/sh\n",
};

const DEFAULT_ENV = { HOME: "/root", LD_LIBRARY_PATH: GUEST_LIBRARIES, PATH: "/usr/bin:/bin" };

/** @param entry - an absolute path in the guest */
export function initScript({ args, env, hostEnv }: ImageSettings, entry: string, modules: readonly string[]): string {
  const variables = Object.entries({ ...DEFAULT_ENV, ...env }).map(([name, value]) => `${name}=${value}`);
  const load = (name: string): string =>
    name === "tdx_guest"
      ? `insmod /mosaik/${name}.ko 2>/dev/null || echo "mosaik: this is not a TDX guest, so it cannot make quotes"`
      : `insmod ${quoted(`/mosaik/${name}.ko`)}`;
  return `#!/bin/busybox sh
set -euf
trap '/bin/busybox poweroff -f' EXIT
export PATH=/bin
/bin/busybox mount -t devtmpfs devtmpfs /dev
exec </dev/null
/bin/busybox mount -t proc proc /proc
/bin/busybox --install -s /bin
mount -t sysfs sysfs /sys
stty -F /dev/console raw -echo
echo 1 >/proc/sys/kernel/printk
ln -s /proc/self/fd /dev/fd
chmod 1777 /tmp

${modules.map(load).join("\n")}
echo 1 >/proc/sys/kernel/modules_disabled
mount -t configfs configfs /sys/kernel/config

hostname guest
ifconfig lo up
ifconfig eth0 up
udhcpc -i eth0 -s /mosaik/dhcp -n -t 20 -T 1 >/dev/null 2>&1 || { echo "mosaik: no DHCP server answered"; exit; }

${hostEnvLines(hostEnv, `/sys/firmware/qemu_fw_cfg/by_name/${HOST_ENV_ITEM}/raw`)}
cd /app
status=0
env -i "$@" ${[...variables.sort(), GUEST_NODE, entry, ...args].map(quoted).join(" ")} || status=$?
echo "mosaik: the service exited with status $status"
`;
}

/**
 * Sets `"$@"` to `NAME=value` for each of the names that the file has. The values never become variables of the shell
 * that runs as `init`.
 */
export function hostEnvLines(names: readonly string[], file: string): string {
  // The dot protects trailing newlines, which `$(...)` would remove.
  return `set --
for name in ${names.join(" ")}; do
  line=$(grep -s -m 1 "^$name=" ${quoted(file)}) || continue
  value=$(printf %s "\${line#*=}" | base64 -d && echo .)
  set -- "$@" "$name=\${value%.}"
done`;
}

/** The script that udhcpc runs for each lease. It uses only addresses, and ignores names and all other options. */
export function dhcpScript(setsNameServers: boolean): string {
  const nameServers = `printf '%s\\n' "\${dns-}" | tr ' ' '\\n' | sed -n 's/^[0-9.][0-9.]*$/nameserver &/p' >/etc/resolv.conf\n`;
  return `#!/bin/busybox sh
set -f
case $1 in bound | renew) ;; *) exit 0 ;; esac
gateway=\${router%% *}
case "$ip$subnet$gateway" in *[!0-9.]*) exit 1 ;; esac
ifconfig eth0 "$ip" netmask "\${subnet:-255.255.255.0}"
if [ -n "$gateway" ]; then
  route add -host "$gateway" dev eth0
  route add default gw "$gateway" dev eth0
fi
${setsNameServers ? nameServers : ""}`;
}

export function quoted(text: string): string {
  return `'${text.replaceAll("'", "'\\''")}'`;
}
