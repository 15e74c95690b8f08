import { deferred, type Env, endsWithin, LIMITS } from "../../env/index.ts";
import type { DeliveryMarks } from "../../operate/index.ts";
import type { BackupSource } from "./source.ts";

const RENEW_EVERY_MS = LIMITS.outboxPauseMs / 3;
/** A backup that hangs must not hold up jobs forever. */
const PAUSE_MS_MAX = 10 * 60_000;
const ID_BYTES = 16;

export type PauseEnv = Pick<Env, "after" | "random">;

/** One backup's pause of the deliveries to some groups. It expires unless this process keeps renewing it. */
export class OutboxPause {
  readonly id: string;
  readonly #env: PauseEnv;
  readonly #source: Pick<BackupSource, "controlOutbox">;
  readonly #renewals: Promise<void>[] = [];
  readonly #stopped = deferred();

  constructor(env: PauseEnv, source: Pick<BackupSource, "controlOutbox">) {
    this.#env = env;
    this.#source = source;
    this.id = Buffer.from(env.random.bytes(ID_BYTES)).toString("hex");
  }

  /** @returns the group's marks after the pause has started */
  async add(group: string): Promise<DeliveryMarks> {
    const marks = await this.#source.controlOutbox(group, { action: "pause", id: this.id });
    this.#renewals.push(this.#renewUntilStopped(group));
    return marks;
  }

  /** Resumes the deliveries. Never rejects. */
  async end(): Promise<void> {
    this.#stopped.resolve();
    await Promise.all(this.#renewals);
  }

  /** Ignores failures, because the backup detects a pause that ended early, and one that is left over expires. */
  async #renewUntilStopped(group: string): Promise<void> {
    const send = (action: "pause" | "resume"): Promise<unknown> =>
      this.#source.controlOutbox(group, { action, id: this.id }).catch(() => undefined);
    for (let pausedMs = 0; pausedMs < PAUSE_MS_MAX; pausedMs += RENEW_EVERY_MS) {
      if (await endsWithin(this.#env, RENEW_EVERY_MS, this.#stopped.promise)) break;
      await send("pause");
    }
    await send("resume");
  }
}
