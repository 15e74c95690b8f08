/**
 * Locks a data directory for one process.
 *
 * Node has no `flock`, so each process first listens on a dedicated Unix socket in the directory, and then connects
 * to all other sockets there. A process that answers is alive. A socket that refuses the connection belongs to a dead
 * process, and is deleted. If two processes start concurrently, the later one to listen always finds the other, so
 * they never both hold the directory. At worst, both back off and retry.
 *
 * The kernel closes the socket of a killed process. A paused one keeps it (see `lock-owner.ts`). Containers that share
 * the directory see each other's sockets, because a socket file belongs to the file system and not to a network
 * namespace.
 *
 * A full disk may have no space for the socket file, so a spare file that was created earlier is deleted to free
 * some. With neither free space nor a spare file there is no lock, and the process does not start.
 *
 * The socket file may be deleted externally. On Linux, an abstract socket named after the directory's device and
 * inode keeps other processes out until the file is restored. Abstract sockets belong to a network namespace, so
 * containers cannot see each other's, and one is never sufficient at startup. On Windows, the whole lock is a pipe
 * named after the directory.
 */
import {
  closeSync,
  existsSync,
  fstatSync,
  openSync,
  readdirSync,
  realpathSync,
  type Stats,
  statSync,
  unlinkSync,
  writeSync,
} from "node:fs";
import { connect, createServer, type Server } from "node:net";
import { type Env, mosaikError, shareAcrossCopies } from "../../env/index.ts";
import { hash } from "../../identity/index.ts";
import { codeOf, type FileLocation, isNoRoom, isSystemError } from "./file-system.ts";
import { isOwnerPaused, LOCK_NAME, lockName } from "./lock-owner.ts";
import { type SocketFolder, socketFolder } from "./short-socket-path.ts";

/** How `listen` fails where there are no Unix sockets. File systems do not agree on a code. */
const NO_SOCKETS = new Set<unknown>(["ENOTSUP", "EOPNOTSUPP", "EPERM", "EINVAL", "ENOSYS", "EAFNOSUPPORT"]);
const SPARE = "spare";
/** A full XFS creates no name unless it has 400 KiB in reserve, though it uses none of them. */
const SPARE_BYTES = 1024 * 1024;
const ZEROS = new Uint8Array(4096);
/** Number of attempts to lock. Two processes that start concurrently both back off and retry. */
const ATTEMPTS = 4;
const PAUSE_MS = { from: 20, to: 120 };
/**
 * The locks of this process, with the device and inode of their directories. A hot reload evaluates this module again.
 */
const HELD = shareAcrossCopies("directory-locks", new Map<object, string>());

export interface DirectoryLock {
  /** The lock's file in the directory. Undefined if it is missing, and always on Windows. */
  readonly fileName: string | undefined;
  /** Checks whether the locked directory is still under its path. */
  look(): FileLocation;
  /**
   * Creates the lock's file again if it is gone. If the path now leads to another directory, locks that one.
   *
   * @throws `data-dir-locked` if another process has locked it meanwhile; errors of the file system
   */
  renew(): Promise<void>;
  /**
   * Closes the lock's files until `renew`, because a file system cannot be repaired while it is in use. Has no effect
   * on systems where only the file keeps other processes out.
   */
  suspend(): Promise<void>;
  release(): Promise<void>;
}

/** The stores' view of the lock on their data directory. */
export interface DirectoryGuard {
  /**
   * Called before and after each write.
   *
   * @throws if another process has taken the directory
   */
  checkOwner(): void;
  /** Called before a store is opened. Claims the directory again if it was deleted or released. */
  confirm(): Promise<void>;
  /**
   * Locks the directory again, and creates it if it is missing.
   *
   * @throws if another process has taken it; errors of the file system
   */
  claim(): Promise<void>;
  /**
   * Closes the lock's files until the directory is claimed again. The stores have closed theirs, so the file system can
   * be unmounted and repaired.
   */
  release(): Promise<void>;
}

/** A socket or pipe that keeps other processes out. */
interface HeldSocket {
  readonly fileName?: string | undefined;
  readonly isThere: () => boolean;
  release(): Promise<void>;
}

/** Listens on a socket. A path that starts with a zero byte has no file. */
type Listen = (path: string) => Promise<Server>;

/**
 * Locks the directory.
 *
 * @param listen - for tests
 * @throws `data-dir-locked` if this or another process has locked it; `ENOSPC` and `EDQUOT`; `storage-failed` if the
 *   directory cannot hold a socket; other errors of the file system
 */
export async function lockDirectory(env: Env, directory: string, listen: Listen = listenAt): Promise<DirectoryLock> {
  const locked = mosaikError(
    "data-dir-locked",
    "the data directory is in use by another node: stop that node, or choose a different `dataDir`. " +
      "If none is running, a different user such as root may have left files there: change their owner with `chown -R`",
    { details: { path: directory } },
  );
  const holds = new SocketLock({ env, directory, locked, listen });
  try {
    await holds.renew();
    HELD.set(holds, numberOf(statSync(directory)));
    return holds;
  } catch (cause) {
    await holds.release();
    if (cause === locked && [...HELD.values()].includes(numberOf(statSync(directory))))
      throw heldByThisProcess(directory);
    const code = codeOf(cause);
    if (!NO_SOCKETS.has(code) || (cause as NodeJS.ErrnoException).syscall !== "listen") throw cause;
    const fix =
      code === "EAFNOSUPPORT"
        ? "add AF_UNIX to the service's `RestrictAddressFamilies`"
        : "move `dataDir` to a local file system that supports them, unlike FAT, network shares, WSL's Windows drives and a VM's shared folders";
    const message = `the data directory cannot be locked, because Unix sockets cannot be created in \`${directory}\` (${code}): ${fix}`;
    throw mosaikError("storage-failed", message, { details: { path: directory }, cause });
  }
}

function heldByThisProcess(path: string): Error {
  const message =
    "the data directory is in use by another node in this process: close that node, or choose a different `dataDir`. " +
    "If a hot reload has run your module again, keep the node on `globalThis`: see docs/start/development.md#hot-reloading";
  return mosaikError("data-dir-locked", message, { details: { path } });
}

interface SocketLockOptions {
  readonly env: Env;
  readonly directory: string;
  readonly locked: Error;
  readonly listen: Listen;
}

class SocketLock implements DirectoryLock {
  readonly #options: SocketLockOptions;
  /** The open directory. While it is open, its inode is not reused, even if the directory is deleted. */
  #descriptor: number | undefined;
  #number = "";
  /** The socket without a file, named after the directory's device and inode. */
  #nameless: { readonly number: string; readonly server: Server } | undefined;
  #file: HeldSocket | undefined;

  constructor(options: SocketLockOptions) {
    this.#options = options;
  }

  get fileName(): string | undefined {
    return this.#file?.fileName;
  }

  look(): FileLocation {
    if (this.#descriptor !== undefined && fstatSync(this.#descriptor).nlink === 0) return "deleted";
    const found = statSync(this.#options.directory, { throwIfNoEntry: false });
    return found !== undefined && numberOf(found) === this.#number ? "here" : "elsewhere";
  }

  async renew(): Promise<void> {
    const { env, directory, locked } = this.#options;
    if (process.platform === "win32") {
      this.#number = numberOf(statSync(directory));
      this.#file ??= await lockPipes(this.#options);
      return;
    }
    await this.#openAndLockDirectory();
    if (this.#file?.isThere() === true) return;
    await this.#releaseSocketFile();
    for (let attempt = 1; attempt <= ATTEMPTS; attempt++) {
      this.#file = await this.#lockBySocketFile();
      if (this.#file !== undefined) return;
      if (attempt === ATTEMPTS) break;
      await new Promise<void>((resolve) =>
        env.after(PAUSE_MS.from + env.random.below(PAUSE_MS.to - PAUSE_MS.from), resolve),
      );
    }
    throw locked;
  }

  async suspend(): Promise<void> {
    if (this.#nameless === undefined) return;
    this.#closeDirectory();
    await this.#releaseSocketFile();
  }

  async release(): Promise<void> {
    HELD.delete(this);
    this.#closeDirectory();
    const isOurs = this.#file?.isThere() === true && process.platform !== "win32";
    await this.#releaseSocketFile();
    // The socket's file may have used the last free disk space.
    if (isOurs) keepSpare(this.#options.directory);
    const { server } = this.#nameless ?? {};
    this.#nameless = undefined;
    if (server !== undefined) await closeServer(server);
  }

  async #releaseSocketFile(): Promise<void> {
    const file = this.#file;
    this.#file = undefined;
    await file?.release();
  }

  #closeDirectory(): void {
    const descriptor = this.#descriptor;
    this.#descriptor = undefined;
    if (descriptor !== undefined) closeSync(descriptor);
  }

  /**
   * Opens the directory and locks its number.
   *
   * @throws if another process on this host has locked it
   */
  async #openAndLockDirectory(): Promise<void> {
    const descriptor = openSync(this.#options.directory, "r");
    try {
      const number = numberOf(fstatSync(descriptor));
      if (process.platform === "linux" && number !== this.#nameless?.number) await this.#lockByAbstractSocket(number);
      this.#number = number;
    } catch (cause) {
      closeSync(descriptor);
      throw cause;
    }
    this.#closeDirectory();
    this.#descriptor = descriptor;
  }

  async #lockByAbstractSocket(number: string): Promise<void> {
    const former = this.#nameless;
    try {
      const server = await this.#options.listen(`\0mosaik-data-directory-${number}`);
      this.#nameless = { number, server };
    } catch (cause) {
      if (codeOf(cause) === "EADDRINUSE") throw this.#options.locked;
      // A sandbox may forbid sockets without a file. Then the one with a file is the whole lock.
      if (codeOf(cause) !== "EACCES" && codeOf(cause) !== "EPERM") throw cause;
    }
    if (former !== undefined && former !== this.#nameless) await closeServer(former.server);
  }

  /** Listens on a socket in the directory. Undefined if another process is there. */
  async #lockBySocketFile(): Promise<HeldSocket | undefined> {
    const { env, directory, listen } = this.#options;
    const folder = socketFolder(directory);
    const name = lockName(env.random.uint32());
    const isTaken = async (): Promise<boolean> => {
      const others = readdirSync(directory).filter((other) => LOCK_NAME.test(other) && other !== name);
      return (await Promise.all(others.map((other) => isAlive(`${folder.path}/${other}`)))).some(Boolean);
    };
    let server: Server | undefined;
    try {
      server = await listen(`${folder.path}/${name}`).catch(async (cause: unknown) => {
        // The next attempt has a different name.
        if (codeOf(cause) === "EADDRINUSE") return undefined;
        if (!isNoRoom(cause)) throw cause;
        // Looking for others deletes the sockets of dead processes, which also frees space.
        if (await isTaken()) return undefined;
        attempt(() => unlinkSync(`${directory}/${SPARE}`));
        return listen(`${folder.path}/${name}`);
      });
      const isThere = (): boolean => existsSync(`${directory}/${name}`);
      // Another process that connected after our socket was bound and before it listened took it for a dead one, and
      // deleted it.
      if (server !== undefined && !(await isTaken()) && isThere()) {
        keepSpare(directory);
        return { fileName: name, isThere, release: () => releaseFile(server, folder) };
      }
    } catch (cause) {
      await releaseFile(server, folder);
      throw cause;
    }
    await releaseFile(server, folder);
    return undefined;
  }
}

/** Closes the socket. Node deletes its file. */
async function releaseFile(server: Server | undefined, folder: SocketFolder): Promise<void> {
  if (server !== undefined) await closeServer(server);
  folder.close();
}

/**
 * Keeps a spare file for the next start on a full disk. A part of its size may suffice; if the disk has no inodes left,
 * an empty file does.
 */
function keepSpare(directory: string): void {
  attempt(() => {
    const file = openSync(`${directory}/${SPARE}`, "a", 0o600);
    try {
      // Small pieces fill a nearly full disk up to its end.
      for (let size = fstatSync(file).size; size < SPARE_BYTES; ) size += writeSync(file, ZEROS);
    } finally {
      closeSync(file);
    }
  });
}

/** Runs a file system call and ignores its failure. */
function attempt(call: () => void): void {
  try {
    call();
  } catch (cause) {
    if (!isSystemError(cause)) throw cause;
  }
}

/**
 * Returns true if a process listens on the socket. Otherwise deletes the socket: names are random, so no process will
 * use this one again.
 */
async function isAlive(path: string): Promise<boolean> {
  const code = await new Promise<string | undefined>((resolve) => {
    const socket = connect(path);
    socket.once("connect", () => {
      socket.destroy();
      resolve(undefined);
    });
    socket.once("error", (cause) => resolve(codeOf(cause) ?? "EIO"));
  });
  if (code === "ENOENT") return false;
  // A full queue shows that a process listens, and without permission that cannot be ruled out.
  if (code !== "ECONNREFUSED" || (await isOwnerPaused(path))) return true;
  try {
    unlinkSync(path);
  } catch (cause) {
    // The next process to look will delete it.
    if (codeOf(cause) !== "ENOENT" && codeOf(cause) !== "EROFS" && !isNoRoom(cause)) throw cause;
  }
  return false;
}

function numberOf({ dev, ino }: Stats): string {
  return `${dev}-${ino}`;
}

function listenAt(path: string): Promise<Server> {
  return new Promise((resolve, reject) => {
    const server = createServer((socket) => socket.destroy());
    server.once("error", reject);
    // Without `exclusive` a worker of `node:cluster` would share the socket with other workers, and the primary would
    // keep it after the worker's death.
    server.listen({ path, exclusive: true }, () => {
      server.unref();
      resolve(server);
    });
  });
}

function closeServer(server: Server): Promise<void> {
  return new Promise((resolve) => server.close(() => resolve()));
}

/**
 * Only the native `realpath` resolves 8.3 names and `subst` drives, but it fails on some RAM disks. Versions up to
 * 0.3.0 use only the other one, so there is a pipe for each.
 */
async function lockPipes({ directory, locked, listen }: SocketLockOptions): Promise<HeldSocket> {
  const paths = new Set<string>();
  attempt(() => paths.add(realpathSync.native(directory).toLowerCase()));
  paths.add(realpathSync(directory).toLowerCase());
  const servers: Server[] = [];
  const release = async (): Promise<void> => void (await Promise.all(servers.map(closeServer)));
  try {
    for (const path of paths) servers.push(await listen(`\\\\.\\pipe\\mosaik-${hash("mosaik data directory", path)}`));
    return { isThere: () => true, release };
  } catch (cause) {
    await release();
    throw codeOf(cause) === "EADDRINUSE" ? locked : cause;
  }
}
