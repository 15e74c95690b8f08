import type { Caller, RemoteWatch } from "../collections/remote/index.ts";
import { escapeLineBreaks, LIMITS, type Timer, whenAnyAborted } from "../env/index.ts";
import { groupInternalsOf } from "../groups/index.ts";
import type { GatewayParts } from "./call-runner.ts";
import type { OpenRequest } from "./open-request.ts";
import { failureText, forClient, jsonOf } from "./reply.ts";
import type { RemoteRequest } from "./request.ts";

const KEEP_ALIVE_MS = 2_000;
const AUTHORIZE_EVERY_MS = 30_000;
/** Slow watchers leave the rest of the gateway's memory to calls. */
const MEMORY_SHARE = 1 / 2;
/** Events that are ready together are written together, up to this length. */
const CHUNK_LENGTH = 8_192;

/**
 * Sends a collection's events to one client, one per line. On any trouble it closes the response, and the client starts
 * over.
 *
 * The stream is in one of three states, and never returns to an earlier one:
 *
 * - Catching up: it sends its backlog, and the initial entries count toward the gateway's memory.
 * - Caught up: it sends changes as they happen, and ends if a client that is not reading falls too far behind.
 * - Ended: its timers are cancelled, and its watch is closed.
 *
 * In the first two states, it is blocked while a chunk waits for the client to read. A blocked stream writes nothing
 * more, and ending it destroys the response.
 */
export class WatchStream {
  readonly #options: GatewayParts;
  readonly #open: OpenRequest;
  readonly #caller: Caller;
  readonly #watch: RemoteWatch;
  readonly #timers: { keepAlive?: Timer; grant?: Timer } = {};
  /** The stream waits for the client to read. */
  #isBlocked = false;
  /**
   * The stream has sent all available events at least once. Until then the client may be further behind, or a slow
   * reader would get its initial entries again and again.
   */
  #hasCaughtUp = false;
  #isEnded = false;

  /** @throws `not-allowed`, `bad-option` */
  constructor(
    parts: GatewayParts,
    open: OpenRequest,
    caller: Caller,
    { collection, options }: NonNullable<RemoteRequest["watch"]>,
  ) {
    this.#options = parts;
    this.#open = open;
    this.#caller = caller;
    this.#watch = parts.collections.watch(caller.grant, collection, options, () => this.#end());
  }

  get headers(): Record<string, string> {
    const { host } = this.#options;
    return {
      "content-type": "application/x-ndjson",
      // Keeps nginx from buffering the events.
      "x-accel-buffering": "no",
      "mosaik-history": host.history,
      "mosaik-position": `${this.#watch.position}`,
      ...(this.#watch.type === "list" && { "mosaik-earlier-items": `${this.#watch.earlierItems}` }),
      "mosaik-watch": this.#watch.type,
    };
  }

  /**
   * Never rejects.
   *
   * @param checkGrant - throws if the caller may no longer watch
   */
  async run(checkGrant: () => Promise<unknown>): Promise<void> {
    const { host } = this.#options;
    const signals = [this.#open.interruption, this.#caller.history];
    const stopListening = whenAnyAborted(signals, () => this.#end());
    host.stats.watches++;
    void this.#open.exchange.write("\n");
    this.#scheduleKeepAlive();
    this.#scheduleGrantCheck(checkGrant);
    try {
      if (!signals.some(({ aborted }) => aborted)) await this.#sendEvents();
    } catch (cause) {
      host.access.logger.debug({ cause }, "a remote watch has ended with an error");
    } finally {
      host.stats.watches--;
      stopListening();
      this.#end();
    }
  }

  async #sendEvents(): Promise<void> {
    let { initialBytes } = this.#watch;
    if (!this.#open.tryHold(initialBytes, MEMORY_SHARE)) return;
    let chunk = "";
    while (!this.#isEnded) {
      let next: string | undefined;
      try {
        next = this.#nextText();
      } catch (error) {
        // Clients recognize an error by its `!`, and by the missing line break at the end of the response.
        return this.#write(`${chunk}!${escapeLineBreaks(failureText(forClient(error)).trim())}`);
      }
      chunk += next ?? "";
      if (chunk.length >= CHUNK_LENGTH || (next === undefined && chunk !== "")) {
        await this.#write(chunk);
        chunk = "";
      } else if (next === undefined) {
        this.#open.hold(-initialBytes);
        initialBytes = 0;
        this.#hasCaughtUp = true;
        await this.#watch.untilChanged();
      }
      const pause = this.#options.pacer.pause();
      if (pause !== undefined) await pause;
    }
  }

  /**
   * Undefined once it has caught up. Each watcher decodes its own copy of an event, which no limit counts, so that must
   * not outlive this call.
   *
   * @throws if the codec cannot decode a value
   */
  #nextText(): string | undefined {
    const next = this.#watch.next();
    return typeof next === "object" ? `${escapeLineBreaks(jsonOf(next.event))}\n` : next && "";
  }

  async #write(chunk: string): Promise<void> {
    if (!this.#open.tryHold(chunk.length, MEMORY_SHARE)) return this.#end();
    const drained = this.#open.exchange.write(chunk);
    this.#isBlocked = drained !== undefined;
    if (drained !== undefined) await drained;
    this.#isBlocked = false;
    this.#open.hold(-chunk.length);
  }

  /** A member whose replica may be out of date stays silent, so that the client moves to another gateway. */
  #scheduleKeepAlive(): void {
    const { env, group } = this.#options.host;
    this.#timers.keepAlive = env.after(KEEP_ALIVE_MS, () => {
      if (this.#hasCaughtUp && this.#isBlocked && this.#watch.behindBytes > LIMITS.remoteReplyBytesMax)
        return this.#end();
      if (groupInternalsOf(group)?.member.isOnline === true && !this.#isBlocked) void this.#open.exchange.write("\n");
      this.#scheduleKeepAlive();
    });
  }

  #scheduleGrantCheck(checkGrant: () => Promise<unknown>): void {
    const { env } = this.#options.host;
    this.#timers.grant?.cancel();
    if (this.#isEnded) return;
    this.#timers.grant = env.after(AUTHORIZE_EVERY_MS, () => {
      this.#timers.grant = env.after(LIMITS.remoteArrivalMs, () => this.#end());
      checkGrant().then(
        () => this.#scheduleGrantCheck(checkGrant),
        () => this.#end(),
      );
    });
  }

  #end(): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    for (const timer of Object.values(this.#timers)) timer.cancel();
    this.#watch.close();
    if (this.#isBlocked) this.#open.exchange.destroy();
    else this.#open.exchange.end("");
  }
}
