import type { Discovery } from "../discovery/index.ts";
import { type Backoff, backoffMs, type Scope } from "../env/index.ts";
import { KnownVoters } from "../groups/index.ts";
import { DecodeError } from "../wire/index.ts";

/** A small file that the node can do without. */
export interface SmallFile {
  /** Returns undefined if the file is missing or unreadable. */
  read(): Promise<Uint8Array | undefined>;
  write(bytes: Uint8Array): Promise<void>;
}

/** How often the latest contacts are written. */
const WRITE_EVERY_MS = 60_000;
/**
 * How often a node with peers checks whether it is alone. If so, it dials the known voters immediately, and then with
 * back-off.
 */
const CHECK_MS = { firstMs: 5_000, maxMs: 30_000 };
const DIAL_MS = { firstMs: 500, maxMs: 30_000 };
/** The number of voters to dial, those with the latest contact first. One that answers is enough to find the others. */
const DIALLED_MAX = 16;

/**
 * Remembers the voters of the node's groups across restarts. Error messages refer to them. A node without peers dials
 * them, because the addresses in `bootstrap` may be gone permanently.
 */
export class RememberedVoters {
  readonly voters = new KnownVoters();
  readonly #notes: SmallFile | undefined;
  #writing: Promise<void> | undefined;
  #isStale = false;

  /** @param notes - undefined if the node stores nothing */
  constructor(notes: SmallFile | undefined) {
    this.#notes = notes;
  }

  /** Reads the file, before any voter is added. A damaged file is ignored. */
  async load(): Promise<void> {
    const bytes = await this.#notes?.read();
    if (bytes === undefined) return;
    try {
      this.voters.load(bytes);
    } catch (cause) {
      if (!(cause instanceof DecodeError)) throw cause;
    }
  }

  start(scope: Scope, discovery: Discovery): void {
    if (this.#notes === undefined) return;
    this.voters.onNews = () => void this.write();
    scope.every(WRITE_EVERY_MS, () => void this.write());
    if (this.voters.all.length > 0) this.#scheduleRedialWhileAlone(scope, discovery, DIAL_MS, 1);
  }

  /** Writes the voters, and resolves when all that are known now are written. Disk errors are ignored. */
  write(): Promise<void> {
    this.#isStale = true;
    this.#writing ??= this.#persistVoters().finally(() => {
      this.#writing = undefined;
    });
    return this.#writing;
  }

  async #persistVoters(): Promise<void> {
    while (this.#isStale) {
      this.#isStale = false;
      if (this.voters.all.length > 0) await this.#notes?.write(this.voters.encode()).catch(() => undefined);
    }
  }

  #scheduleRedialWhileAlone(scope: Scope, discovery: Discovery, backoff: Backoff, round: number): void {
    scope.after(backoffMs(round, backoff), () => {
      if (discovery.peers().length > 0) return this.#scheduleRedialWhileAlone(scope, discovery, CHECK_MS, 1);
      this.#dialVoters(discovery);
      this.#scheduleRedialWhileAlone(scope, discovery, backoff, round + 1);
    });
  }

  #dialVoters(discovery: Discovery): void {
    for (const [peer, { addresses }] of this.voters.all.slice(-DIALLED_MAX)) {
      for (const address of addresses) discovery.dial(`${peer}@${address}`).catch(() => undefined);
    }
  }
}
