/** The host's side of one thread for slow reads. The thread exists only while it is in use. */
import type { Env, Timer } from "../../env/index.ts";
import type { ViewRead } from "../file/view-reader.ts";
import type { SqlOutcome } from "../sql/outcome.ts";
import type { LinkEvents, ReaderLink } from "./engine-link.ts";

const IDLE_MS = 10_000;

export class ReaderThread {
  readonly #env: Pick<Env, "after">;
  readonly #connect: (events: LinkEvents) => ReaderLink;
  #link: ReaderLink | undefined;
  #idle: Timer | undefined;
  #stopping: Promise<void> | undefined;
  #resolve: ((outcome: SqlOutcome | undefined) => void) | undefined;

  constructor(env: Pick<Env, "after">, connect: (events: LinkEvents) => ReaderLink) {
    this.#env = env;
    this.#connect = connect;
  }

  /**
   * Runs one read at a time.
   *
   * @returns undefined if the thread has failed.
   * @throws if it cannot start
   */
  run(request: ViewRead): Promise<SqlOutcome | undefined> {
    this.#idle?.cancel();
    this.#link ??= this.#connect({
      onReplies: ([reply]) => {
        this.#idle = this.#env.after(IDLE_MS, () => void this.stop());
        this.#finish(reply?.type === "answer" ? (reply.value as SqlOutcome | undefined) : undefined);
      },
      onEnd: () => void this.stop(),
    });
    this.#link.post(request);
    return new Promise((resolve) => {
      this.#resolve = resolve;
    });
  }

  async stop(): Promise<void> {
    this.#idle?.cancel();
    this.#stopping = this.#link?.close() ?? this.#stopping;
    this.#link = undefined;
    this.#finish(undefined);
    await this.#stopping;
  }

  #finish(outcome: SqlOutcome | undefined): void {
    this.#resolve?.(outcome);
    this.#resolve = undefined;
  }
}
