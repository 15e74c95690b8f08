import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Child } from "../../support/launcher.ts";

/** The host name that resolves to all machines of the service, as with a headless service or Compose. */
export const SERVICE = "orders";
/** The same for a second StatefulSet. */
export const SECOND_SERVICE = "orders-green";
const PREFIX = `mosaik${process.pid}`;
const SWITCH = `${PREFIX}-switch`;
const SUBNET = "10.99.0.0/24";

function ip(...args: readonly string[]): void {
  const { status, stderr, error } = spawnSync("ip", args, { encoding: "utf8" });
  if (status !== 0) throw new Error(`ip ${args.join(" ")}: ${error?.message ?? stderr.trim()}`);
}

function addBridge(): void {
  ip("-n", SWITCH, "link", "add", "switch", "type", "bridge");
}

/** The reason why no machines can be made on this host. Undefined if they can. */
export function whyNoMachines(): string | undefined {
  try {
    ip("netns", "add", SWITCH);
  } catch (cause) {
    return (cause as Error).message;
  }
  try {
    addBridge();
    return undefined;
  } catch (cause) {
    return (cause as Error).message;
  } finally {
    ip("netns", "del", SWITCH);
  }
}

/**
 * A network of machines that nothing outside of it can reach. Each machine is a network namespace, and one more namespace has the switch between
 * them.
 */
export class Machines {
  readonly #hostsFile: string;
  readonly #all: Machine[] = [];
  #count = 0;

  /** @param folder - the folder for the hosts file, which gives the machines their names */
  constructor(folder: string) {
    this.#hostsFile = join(folder, "hosts");
    this.#writeHosts();
    ip("netns", "add", SWITCH);
    addBridge();
    ip("-n", SWITCH, "link", "set", "switch", "up");
  }

  /** @param service - this name resolves to this machine too */
  add(service = SERVICE): Machine {
    const number = ++this.#count;
    const machine = new Machine(`${PREFIX}-${number}`, `10.99.0.${number}`, this.#hostsFile, service);
    this.#all.push(machine);
    const { space, address } = machine;
    ip("netns", "add", space);
    ip("-n", SWITCH, "link", "add", `port${number}`, "type", "veth", "peer", "name", "eth0", "netns", space);
    ip("-n", SWITCH, "link", "set", `port${number}`, "master", "switch", "up");
    ip("-n", space, "address", "add", `${address}/24`, "dev", "eth0");
    for (const device of ["lo", "eth0"]) ip("-n", space, "link", "set", device, "up");
    this.#writeHosts();
    return machine;
  }

  /** Lets these machines reach only each other, like the pods of a host that has no routes yet. Returns a function that adds the routes. */
  withholdRoutes(machines: readonly Machine[]): () => void {
    for (const { space } of machines) {
      ip("-n", space, "route", "del", SUBNET);
      for (const { address } of machines) ip("-n", space, "route", "add", address, "dev", "eth0");
    }
    return () => {
      for (const { space } of machines) ip("-n", space, "route", "add", SUBNET, "dev", "eth0");
    };
  }

  /** Silently drops all packets between these machines and the others. Returns a function that ends the partition. */
  partition(machines: readonly Machine[]): () => void {
    const plugInto = (bridge: string): void => {
      for (const { address } of machines)
        ip("-n", SWITCH, "link", "set", `port${address.split(".")[3]}`, "master", bridge);
    };
    ip("-n", SWITCH, "link", "add", "island", "up", "type", "bridge");
    plugInto("island");
    return () => {
      plugInto("switch");
      ip("-n", SWITCH, "link", "del", "island");
    };
  }

  /** Removes a machine without notice. Nothing answers at its address any more. */
  remove(machine: Machine): void {
    this.#all.splice(this.#all.indexOf(machine), 1);
    ip("netns", "del", machine.space);
    this.#writeHosts();
  }

  clear(): void {
    for (const { space } of this.#all) ip("netns", "del", space);
    ip("netns", "del", SWITCH);
  }

  #writeHosts(): void {
    const lines = this.#all.map(({ address, service }) => `${address} ${service}`);
    // The file is written in place, since each machine has it mounted.
    writeFileSync(this.#hostsFile, `127.0.0.1 localhost\n${lines.join("\n")}\n`);
  }
}

export class Machine {
  readonly space: string;
  readonly address: string;
  readonly service: string;
  readonly #hostsFile: string;

  constructor(space: string, address: string, hostsFile: string, service: string) {
    this.space = space;
    this.address = address;
    this.#hostsFile = hostsFile;
    this.service = service;
  }

  /** Runs Node on this host, with a channel to this process. `ip netns exec` gives the process private mounts. */
  run(args: readonly string[], env: Readonly<Record<string, string>>): Child {
    const script = 'mount --bind "$0" /etc/hosts && exec "$@"';
    const command = ["sh", "-c", script, this.#hostsFile, process.execPath, ...args];
    return new Child(this.address, "ip", ["netns", "exec", this.space, ...command], {
      hasChannel: true,
      env: { ...process.env, ...env },
    });
  }
}
