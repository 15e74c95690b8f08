import { type Caller, changeBytes, type RemoteWatch } from "../collections/remote/index.ts";
import { LIMITS, type Timer, whenAnyAborted } from "../env/index.ts";
import type { GatewayParts } from "./call-runner.ts";
import type { OpenRequest } from "./open-request.ts";
import { jsonOf } from "./reply.ts";
import type { RemoteRequest } from "./request.ts";

const KEEP_ALIVE_MS = 2_000;
const AUTHORIZE_EVERY_MS = 30_000;
/** Slow watchers leave the rest of the gateway's memory to calls. */
const MEMORY_SHARE = 1 / 2;

/** Sends a collection's events to one client, one per line. On any trouble it closes the response, and the client starts over. */
export class WatchStream {
  readonly #o: GatewayParts;
  readonly #open: OpenRequest;
  readonly #caller: Caller;
  readonly #watch: RemoteWatch;
  readonly #timers: { keepAlive?: Timer; grant?: Timer } = {};
  /** It waits for the client or for a time slice, so changes pile up. */
  #isBlocked = false;
  /** The changes that arrived while it was blocked, less what it has sent since. */
  #behindBytes = 0;
  #isEnded = false;

  /** @throws `not-allowed`, `bad-option` */
  constructor(
    parts: GatewayParts,
    open: OpenRequest,
    caller: Caller,
    { collection, options }: NonNullable<RemoteRequest["watch"]>,
  ) {
    this.#o = parts;
    this.#open = open;
    this.#caller = caller;
    this.#watch = parts.collections.watch(caller.grant, collection, options, (bytes) => this.#onChange(bytes));
  }

  /** Read them in the tick that created the stream, because they name the position at which it starts. */
  get headers(): Record<string, string> {
    const { host } = this.#o;
    return {
      "content-type": "application/x-ndjson",
      // Keeps nginx from buffering the events.
      "x-accel-buffering": "no",
      "mosaik-history": host.history,
      "mosaik-position": `${host.group.position}`,
      "mosaik-watch": this.#watch.type,
    };
  }

  /** Never rejects. @param checkGrant - throws if the caller may no longer watch */
  async run(checkGrant: () => Promise<unknown>): Promise<void> {
    const { host, pacer } = this.#o;
    const signals = [this.#open.interruption, this.#caller.history];
    const stopListening = whenAnyAborted(signals, () => this.#end());
    host.stats.watches++;
    void this.#open.exchange.write("\n");
    this.#scheduleKeepAlive();
    this.#scheduleGrantCheck(checkGrant);
    try {
      if (signals.some(({ aborted }) => aborted)) return;
      const events = this.#watch.events[Symbol.asyncIterator]();
      for (let next = await events.next(); next.done !== true; next = await events.next()) {
        await this.#waitFor(pacer.pause());
        if (!this.#isEnded) await this.#sendLine(`${jsonOf(next.value)}\n`);
      }
    } catch (cause) {
      host.access.logger.debug({ cause }, "a remote watch has ended with an error");
    } finally {
      host.stats.watches--;
      stopListening();
      this.#end();
    }
  }

  async #sendLine(line: string): Promise<void> {
    const sentBytes = Math.min(this.#behindBytes, line.length + changeBytes("", ""));
    this.#behindBytes -= sentBytes;
    this.#open.hold(-sentBytes);
    if (!this.#open.tryHold(line.length, MEMORY_SHARE)) return this.#end();
    await this.#waitFor(this.#open.exchange.write(line));
    this.#open.hold(-line.length);
  }

  async #waitFor(ready: Promise<void> | undefined): Promise<void> {
    if (ready === undefined) return;
    this.#isBlocked = true;
    await ready;
    this.#isBlocked = false;
  }

  #onChange(bytes: number): void {
    if (!this.#isBlocked) return;
    const fits = this.#behindBytes + bytes <= LIMITS.remoteReplyBytesMax && this.#open.tryHold(bytes, MEMORY_SHARE);
    if (fits) this.#behindBytes += bytes;
    else this.#end();
  }

  /** A member that is not online stays silent, so that the client moves to another gateway. */
  #scheduleKeepAlive(): void {
    const { env, group } = this.#o.host;
    this.#timers.keepAlive = env.after(KEEP_ALIVE_MS, () => {
      if (group.state === "online" && !this.#isBlocked) void this.#open.exchange.write("\n");
      this.#scheduleKeepAlive();
    });
  }

  #scheduleGrantCheck(checkGrant: () => Promise<unknown>): void {
    const { env } = this.#o.host;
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
    void this.#watch.events.close();
    if (this.#isBlocked) this.#open.exchange.destroy();
    else this.#open.exchange.end("");
  }
}
