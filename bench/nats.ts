/**
 * The NATS baseline: a server with default settings over plain TCP, from the Debian package `nats-server`, and the npm client `nats`.
 */
import type { ChildProcess } from "node:child_process";
import { freePorts, kill } from "../test/support/children.ts";
import type { Hosts, Part } from "./hosts.ts";
import { debianProgram, npmPackage, startProgram } from "./installed.ts";

const CLIENT_VERSION = "2.29.3";

export interface Nats {
  /** The name, with the versions of server and client. */
  readonly name: string;
  readonly near: Part;
  readonly far: Part;
  readonly servers: readonly ChildProcess[];
  stop(): Promise<void>;
}

/**
 * Starts the server, and a process for each end.
 *
 * @param client - options for the clients' `connect`
 * @throws MissingPeer
 */
export async function startNats(hosts: Hosts, client: object = {}): Promise<Nats> {
  const program = debianProgram("nats-server", ["sbin", "nats-server"], /: v(\S+)/);
  const folder = npmPackage("nats", CLIENT_VERSION);
  const [port] = await freePorts(1);
  const args = ["--addr", "127.0.0.1", "--port", String(port)];
  const server = startProgram(program, args);
  try {
    const end = async (): Promise<Part> => hosts.start().make("nats", "NatsEnd", { folder, port, client });
    const near = await end();
    const far = await end();
    return {
      name: `nats-server ${program.version} + nats ${CLIENT_VERSION}`,
      near,
      far,
      servers: [server],
      stop: () => kill(server),
    };
  } catch (error) {
    await kill(server);
    throw error;
  }
}
