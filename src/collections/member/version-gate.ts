import { badOption, type Env, type GroupState, kindOf, LIMITS, mosaikError, whenAborted } from "../../env/index.ts";
import type { Deadline, Positioned } from "../../groups/index.ts";
import type { Put } from "../state/index.ts";
import type { Access, Request } from "./access.ts";

export interface VersionGateOptions {
  readonly env: Env;
  /** The version that the group has agreed on. Undefined while this member does not know it. */
  readonly version: () => number | undefined;
  readonly state: () => GroupState;
  readonly send: <R>(request: () => Request<R>, options: Deadline, defaultMs: number) => Promise<Positioned<R>>;
  readonly allowUnhandled: Access["allowUnhandled"];
}

interface Held {
  readonly send: () => void;
  readonly fail: (error: unknown) => void;
}

/**
 * Keeps `expiresAt` from members of version 1, which could not decode it. While the version is unknown, as right after a join, such a write waits here.
 * Later writes wait behind it, so that they keep their order.
 */
export class VersionGate {
  readonly #o: VersionGateOptions;
  readonly #held = new Set<Held>();

  constructor(options: VersionGateOptions) {
    this.#o = options;
  }

  /** See `Access.write`. */
  write<R>(request: () => Request<R>, options: Deadline, defaultMs: number): Promise<Positioned<R>> {
    const { version, send } = this.#o;
    this.look();
    const known = version();
    if (known !== undefined) return send(known >= 2 ? request : () => this.#checked(request()), options, defaultMs);
    let first: Request<R> | undefined;
    try {
      first = request();
    } catch (error) {
      return this.#o.allowUnhandled(Promise.reject(error), options);
    }
    const { values = [] } = first;
    const mustWait = this.#held.size > 0 || hasDeadline(first);
    const replay = (): Request<R> => {
      const now = first ?? request();
      first = undefined;
      return this.#checked(now);
    };
    if (!mustWait) return send(replay, options, defaultMs);
    const { signal, timeoutMs = defaultMs } = options;
    return this.#o.allowUnhandled(this.#hold(replay, values, signal, timeoutMs), options);
  }

  /** Called after each change. */
  look(): void {
    if (this.#held.size > 0 && this.#o.version() !== undefined) for (const { send } of this.#held) send();
  }

  close(): void {
    for (const { fail } of this.#held) {
      fail(mosaikError("closed", "the group was closed before the write was sent", { outcome: "not-applied" }));
    }
  }

  #checked<R>(request: Request<R>): Request<R> {
    if ((this.#o.version() ?? 1) >= 2 || !hasDeadline(request)) return request;
    const text =
      "`expiresAt` needs version 2 of collections, and this group is at version 1: use `ttlMs` until ten minutes after all its members run mosaik 0.3.0";
    const hidden = { rejected: request.values ?? [] };
    throw mosaikError("command-unsupported", text, { outcome: "not-applied", details: { members: [] }, hidden });
  }

  #hold<R>(
    request: () => Request<R>,
    rejected: readonly unknown[],
    signal: AbortSignal | undefined,
    timeoutMs: number,
  ): Promise<Positioned<R>> {
    const { env, state, send } = this.#o;
    const init = { outcome: "not-applied", hidden: { rejected } } as const;
    const beganUs = env.clock.monotonicUs();
    return new Promise((resolve, reject) => {
      signal?.throwIfAborted();
      if (this.#held.size >= LIMITS.heldWritesMax) {
        throw mosaikError("overloaded", "too many writes are waiting for the group: await `when.online()` first", init);
      }
      if (typeof timeoutMs !== "number" || !(timeoutMs >= 0)) {
        throw badOption("timeoutMs", `must be a number of milliseconds, got ${kindOf(timeoutMs)}`);
      }
      const end = (): void => {
        this.#held.delete(held);
        timer?.cancel();
        stopListening?.();
      };
      const held: Held = {
        send: () => {
          end();
          const leftMs = Math.max(0, timeoutMs - (env.clock.monotonicUs() - beganUs) / 1_000);
          send(request, { signal }, leftMs).then(resolve, reject);
        },
        fail: (error) => {
          end();
          reject(error);
        },
      };
      const onTimeout = (): void => {
        const text = "the group was not online before the deadline, so the write was not sent";
        held.fail(mosaikError("group-offline", text, { ...init, details: { state: state() } }));
      };
      const timer = Number.isFinite(timeoutMs) ? env.after(timeoutMs, onTimeout) : undefined;
      const stopListening = signal && whenAborted(signal, held.fail);
      this.#held.add(held);
    });
  }
}

function hasDeadline({ operations }: Request<unknown>): boolean {
  return (operations as readonly Partial<Put>[]).some(
    ({ lifetime }) => typeof lifetime === "object" && "expiresAt" in lifetime,
  );
}
