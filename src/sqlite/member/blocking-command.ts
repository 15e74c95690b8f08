/**
 * Finds and names a command that the engine does not get past, and lends a backup the file as it was before that
 * command.
 */
import type { Clock } from "../../env/index.ts";
import type { FrozenFile } from "../../groups/index.ts";
import type { SyncFiles } from "../../storage/index.ts";
import { borrowerOf } from "../file/command-watch.ts";
import { Freeze } from "../file/freeze.ts";
import type { Apply } from "../file/messages.ts";
import { decodeCommand } from "../sql/command-format.ts";
import { type EngineClient, unusable } from "./engine-client.ts";

/** A command blocks the database once it has run for this long. */
const BLOCKING_MS = 5_000;
const SHOWN = { statements: 3, characters: 80 } as const;

export class BlockingCommand {
  readonly #clock: Clock;
  readonly #engine: EngineClient;
  /** The command that was running at the last check, and when it was first seen. */
  #seen = { position: 0, sinceMs: 0 };
  /** The number of backups that read the file before each position. */
  readonly #borrowers = new Map<number, number>();

  constructor(clock: Clock, engine: EngineClient) {
    this.#clock = clock;
    this.#engine = engine;
  }

  /** Names the command and what it does. Read it regularly while commands wait, because that measures the time. */
  get text(): string | undefined {
    const apply = this.#find();
    if (apply === undefined) return undefined;
    const { failure } = this.#engine;
    const what =
      failure?.position === apply.position
        ? `has failed, and is being retried (${failure.reason})`
        : "is still running";
    return `${nameOf(apply)} ${what}`;
  }

  /** @returns undefined if no command blocks, or if the file is not ready yet. Call it again then */
  borrowFile(files: SyncFiles): (FrozenFile & { readonly blockedAt: number }) | undefined {
    const engine = this.#engine;
    const { watch } = engine;
    const position = this.#find()?.position;
    if (position === undefined) return undefined;
    if (!watch.borrow(position)) return void engine.isolate(position);
    const { bytes } = watch;
    const id = borrowerOf(position);
    let isClosed = false;
    let direct: Freeze | undefined;
    const readDirectly = (from: number, length: number): Uint8Array => {
      direct ??= new Freeze(files, { bytes, position: 0 }, 0);
      return direct.read(from, length);
    };
    this.#borrowers.set(position, (this.#borrowers.get(position) ?? 0) + 1);
    return {
      bytes,
      blockedAt: position,
      read: async (from, length) => {
        try {
          const part = watch.isLent(position) ? readDirectly(from, length) : undefined;
          // The command may have ended during the read.
          if (part !== undefined && watch.isLent(position)) return part;
        } catch (cause) {
          if (watch.isLent(position)) throw unusable((cause as Error).message);
        }
        return await engine.call("readFrozen", [id, from, length]);
      },
      close: async () => {
        if (isClosed) return;
        isClosed = true;
        direct?.close();
        const others = (this.#borrowers.get(position) as number) - 1;
        if (others > 0) return void this.#borrowers.set(position, others);
        this.#borrowers.delete(position);
        if (!watch.giveBack(position)) await engine.call("thaw", [id]).catch(() => undefined);
      },
    };
  }

  #find(): Apply | undefined {
    const engine = this.#engine;
    const { failure, health, watch } = engine;
    if (health.trouble !== undefined && health.culprit === undefined) return undefined;
    const failed = failure && engine.waitingAt(failure.position);
    if (failed !== undefined) return failed;
    const { running } = watch;
    const nowMs = this.#clock.monotonicMs();
    if (running !== this.#seen.position) this.#seen = { position: running, sinceMs: nowMs };
    return running > 0 && nowMs - this.#seen.sinceMs >= BLOCKING_MS ? engine.waitingAt(running) : undefined;
  }
}

/** Parameters may be personal data, so they stay out of problems and logs. */
function nameOf({ position, bytes }: Apply): string {
  const { migration, statements } = decodeCommand(bytes);
  const starts = statements.slice(0, SHOWN.statements).map(({ sql }) => {
    const line = sql.trim().replace(/\s+/g, " ");
    return `\`${line.slice(0, SHOWN.characters)}${line.length > SHOWN.characters ? "…" : ""}\``;
  });
  if (statements.length > starts.length) starts.push(`and ${statements.length - starts.length} more`);
  return `${migration > 0 ? `migration ${migration}` : "the write"} at position ${position} (${starts.join(", ")})`;
}
