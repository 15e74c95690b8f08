// Hosts, LANs and NAT routers for tests with real processes, built from Linux network namespaces.
//
// The namespaces have no names and no interface to the outside. Each is held by a child that waits on a pipe from this process, and the kernel
// kills the programs in them when this process dies, so nothing is left behind even after `kill -9`. They belong to a new user namespace, so root
// is not needed.
import { type ChildProcess, type SpawnOptions, spawn, spawnSync } from "node:child_process";
import { Children } from "../../support/children.ts";
import { program } from "../../support/program.ts";
import { ROOT } from "../../support/root.ts";

/** Debian keeps `ip` and `nft` off the path of ordinary users. */
export const ADMIN_ENV = { ...process.env, PATH: `${process.env["PATH"]}:/usr/sbin:/sbin` };

/** Reports that the namespace exists, and exits when stdin closes. */
const HOLD = ["sh", "-c", "echo && exec cat"];

/** The arguments of `nsenter`, which replaces itself with the program. */
const enter = (pid: number): string[] => ["--target", `${pid}`, "--user", "--net", "--preserve-credentials"];

/**
 * An isolated set of hosts and LANs.
 *
 * ```ts
 * const world = new Namespaces();
 * t.after(() => world.close());
 * const internet = await world.lan("198.51.100");
 * const server = await world.host(internet);                    // 198.51.100.2
 * const home = await world.nat(internet, "192.168.1");          // the router is 198.51.100.3 and 192.168.1.1
 * const laptop = await world.host(home.lan);                    // 192.168.1.2, with a default route
 * laptop.spawnProgram("test/x/node-process.ts", [server.address]);
 * ```
 */
export class Namespaces {
  readonly #children = new Children();
  /** The process that holds the user namespace. */
  #owner: Promise<number> | undefined;

  /** Creates a host with loopback, and with one interface on each of the LANs. */
  async host(...lans: readonly Lan[]): Promise<Host> {
    this.#owner ??= this.#hold("unshare", ["--map-root-user", "--net", ...HOLD]);
    const pid = await this.#hold("nsenter", [...enter(await this.#owner), "unshare", "--net", ...HOLD]);
    const host = new Host(pid, this.#children);
    host.ip("link set lo up");
    for (const lan of lans) host.connect(lan);
    return host;
  }

  /**
   * Creates a switch that also carries multicast. Its hosts get no default route.
   *
   * @param prefix - the first three bytes of its /24, such as `10.0.1`. Hosts are numbered from 2
   */
  async lan(prefix: string): Promise<Lan> {
    return new Lan(await this.host(), prefix, undefined);
  }

  /** Creates a LAN behind a router that lets no incoming connection through. By default, it picks a random port for each outgoing one. */
  async nat(
    outside: Lan,
    prefix: string,
    { keepsPorts = false, unsolicited = "accept" }: RouterKind = {},
  ): Promise<Nat> {
    const router = await this.host(outside);
    const lan = new Lan(router, prefix, `${prefix}.1`);
    router.run("sh", ["-c", "echo 1 > /proc/sys/net/ipv4/ip_forward"]);
    router.nft(`
      table ip router {
        chain postrouting { type nat hook postrouting priority srcnat; oifname "eth0" masquerade ${keepsPorts ? "" : "fully-random"}; }
        chain forward { type filter hook forward priority filter; iifname "eth0" ct state new drop; }
        chain input { type filter hook input priority filter; ${INPUT_RULES[unsolicited]} }
      }`);
    return { router, lan };
  }

  /** Kills every program, which also removes the namespaces. */
  close(): Promise<void> {
    return this.#children.killAll();
  }

  async #hold(command: string, args: readonly string[]): Promise<number> {
    const holder = this.#children.add(spawn(command, args));
    let stderr = "";
    holder.stderr.on("data", (text) => (stderr += text));
    await new Promise((resolve, reject) => {
      holder.stdout.once("data", resolve);
      holder.once("error", reject);
      holder.once("close", () => reject(new Error(`cannot create a network namespace: ${stderr.trim()}`)));
    });
    return holder.pid as number;
  }
}

/** What a router does with a packet for itself that belongs to no connection. */
const INPUT_RULES = {
  accept: "",
  drop: 'iifname "eth0" ct state { new, invalid } drop;',
  reset: 'iifname "eth0" meta l4proto tcp ct state new reject with tcp reset;',
} as const;

export interface RouterKind {
  /** An outgoing connection keeps its source port, as on most home routers. */
  readonly keepsPorts?: boolean;
  readonly unsolicited?: keyof typeof INPUT_RULES;
}

export interface Nat {
  /** Its `address` is the public one. */
  readonly router: Host;
  readonly lan: Lan;
}

export interface Interface {
  /** `eth0` for the host's first interface. */
  readonly name: string;
  readonly address: string;
}

export class Lan {
  /** The default route of its hosts. */
  readonly gateway: string | undefined;
  readonly #switch: Host;
  readonly #prefix: string;
  #lastNumber = 1;

  constructor(switchHost: Host, prefix: string, gateway: string | undefined) {
    this.#switch = switchHost;
    this.#prefix = prefix;
    this.gateway = gateway;
    switchHost.ip("link add switch type bridge mcast_snooping 0", "link set switch up");
    if (gateway !== undefined) switchHost.ip(`address add ${gateway}/24 dev switch`);
  }

  /** Creates the interface `name` in a host, and returns the address that it should get. Tests call `Host.connect` instead. */
  addPort(hostPid: number, name: string): string {
    const number = ++this.#lastNumber;
    this.#switch.ip(
      `link add port${number} type veth peer name ${name} netns ${hostPid}`,
      `link set port${number} master switch up`,
    );
    return `${this.#prefix}.${number}`;
  }
}

export class Host {
  readonly interfaces: Interface[] = [];
  readonly #pid: number;
  readonly #children: Children;

  constructor(pid: number, children: Children) {
    this.#pid = pid;
    this.#children = children;
  }

  /** The address of the first interface. */
  get address(): string {
    return this.interfaces[0]?.address ?? "127.0.0.1";
  }

  /** Adds an interface, even while programs are running. */
  connect(lan: Lan): Interface {
    const name = `eth${this.interfaces.length}`;
    const address = lan.addPort(this.#pid, name);
    this.ip(`address add ${address}/24 broadcast + dev ${name}`, `link set ${name} up`);
    if (lan.gateway !== undefined) this.ip(`route replace default via ${lan.gateway}`);
    const added = { name, address };
    this.interfaces.push(added);
    return added;
  }

  /** Starts a program, with pipes for stdin, stdout and stderr unless `options` says otherwise. Signals for the child reach the program itself. */
  spawn(command: string, args: readonly string[] = [], options: SpawnOptions = {}): ChildProcess {
    const all = [...enter(this.#pid), "setpriv", "--pdeathsig", "KILL", command, ...args];
    return this.#children.add(spawn("nsenter", all, { cwd: ROOT, ...options }));
  }

  /** Starts a TypeScript file. Its stdin and stdout are pipes, and its stderr goes to the test's own. */
  spawnProgram(file: string, args: readonly string[] = [], extraEnv: NodeJS.ProcessEnv = {}): ChildProcess {
    const { options, path } = program(file);
    const env = { ...process.env, ...extraEnv };
    return this.spawn(process.execPath, [...options, path, ...args], { env, stdio: ["pipe", "pipe", "inherit"] });
  }

  /** Runs a short command, and returns its output. Throws if it fails. */
  run(command: string, args: readonly string[], input = ""): string {
    const options = { input, encoding: "utf8", env: ADMIN_ENV, timeout: 30_000 } as const;
    const { status, stdout, stderr, error } = spawnSync("nsenter", [...enter(this.#pid), command, ...args], options);
    if (status !== 0) throw new Error(`${command} ${args.join(" ")} ${input}: ${error?.message ?? stderr.trim()}`);
    return stdout;
  }

  /** Runs commands of ip(8), such as `link set eth0 down`. */
  ip(...commands: readonly string[]): void {
    this.run("ip", ["-batch", "-"], `${commands.join("\n")}\n`);
  }

  /** Limits what the first interface sends to all other hosts together. The queue holds 100 ms, and further packets are dropped. */
  limitUplink(mbitPerSecond: number): void {
    this.run("tc", `qdisc replace dev eth0 root tbf rate ${mbitPerSecond}mbit burst 32kb latency 100ms`.split(" "));
  }

  /** Runs a script of nft(8). */
  nft(script: string): void {
    this.run("nft", [script]);
  }
}
