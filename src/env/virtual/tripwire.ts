import { type AsyncHook, createHook } from "node:async_hooks";
import cryptoModule from "node:crypto";
import { syncBuiltinESMExports } from "node:module";
import { clearTimeout, setTimeout } from "node:timers";

/**
 * The tripwire detects simulated code that uses the real clock, I/O or randomness, and reports it to the running
 * simulation.
 */
export interface TripwireTarget {
  /** The simulated code used the real world. Called in that place, so a stack taken here names the caller. */
  onLeak(what: string): void;
  /** The simulated code left an exception or rejection unhandled. */
  onUncaught(cause: unknown): void;
}

/** The running simulation. There is at most one, because JavaScript is single-threaded and windows do not nest. */
let active: TripwireTarget | undefined;
let users = 0;
let hook: AsyncHook | undefined;
/**
 * `node:crypto` jobs started in this window. `checkCryptoJobs` separates synchronous jobs from thread-pool jobs.
 */
let cryptoJobs: { readonly type: string; readonly resource: object }[] = [];

/**
 * Async resources that touch nothing outside of the thread. Newer versions of Node create `STREAM_END_OF_STREAM` for
 * each caller that waits for the end of a stream; it only binds a callback to its context, as our own `mosaik` does.
 */
const HARMLESS = new Set(["PROMISE", "TickObject", "Microtask", "STREAM_END_OF_STREAM", "mosaik"]);
/** `node:crypto` also creates these for synchronous calls, whose results depend only on their arguments. */
const CRYPTO_JOBS = new Set(["SIGNREQUEST", "HASHREQUEST", "DERIVEBITSREQUEST"]);

const RANDOM_SOURCES = ["randomBytes", "randomFill", "randomFillSync", "randomInt", "randomUUID", "randomUUIDv7"];

/** Opens a window: all code that runs until `leaveWindow` belongs to this simulation. */
export function enterWindow(watched: TripwireTarget): void {
  active = watched;
}

export function leaveWindow(): void {
  active = undefined;
}

/** Runs work of the simulator that may use the real world, in the middle of a window. */
export function outsideWindow<T>(work: () => T): T {
  const before = active;
  active = undefined;
  try {
    return work();
  } finally {
    active = before;
  }
}

/**
 * Called after an event and all its microtasks. A crypto job has a callback only if it went to the thread pool, which
 * is a leak.
 */
export function checkCryptoJobs(): void {
  if (cryptoJobs.length === 0) return;
  const jobs = cryptoJobs;
  cryptoJobs = [];
  for (const { type, resource } of jobs) if ("ondone" in resource && resource.ondone) active?.onLeak(type);
}

/** Arms the tripwire for one more simulation. The last `disarmTripwire` removes it. */
export function armTripwire(): void {
  if (users++ > 0) return;
  // The first use of stdout and stderr creates a handle, which would count as a leak of the simulation that logs first.
  void process.stdout;
  void process.stderr;
  hook = createHook({
    init(_id, type, _trigger, resource) {
      if (active === undefined || HARMLESS.has(type)) return;
      if (CRYPTO_JOBS.has(type)) cryptoJobs.push({ type, resource });
      else active.onLeak(type);
    },
  });
  hook.enable();
  for (const poison of POISONS) poison.arm();
  syncBuiltinESMExports();
  process.on("uncaughtException", onUncaught);
  process.on("unhandledRejection", onUncaught);
}

export function disarmTripwire(): void {
  if (--users > 0) return;
  hook?.disable();
  hook = undefined;
  for (const poison of POISONS) poison.disarm();
  syncBuiltinESMExports();
  process.off("uncaughtException", onUncaught);
  process.off("unhandledRejection", onUncaught);
}

function onUncaught(cause: unknown): void {
  if (active !== undefined) active.onUncaught(cause);
  // The exception comes from code outside of all simulations. It would have ended the process without our listener.
  else if (process.listenerCount("uncaughtException") + process.listenerCount("unhandledRejection") <= 2) throw cause;
}

interface Poison {
  arm(): void;
  disarm(): void;
}

type Callable = (this: unknown, ...args: unknown[]) => unknown;

/** Replaces a property by `wrap(original)` while armed, and restores the original descriptor afterwards. */
function poison(holder: object, key: string, wrap: (original: Callable) => unknown): Poison {
  let saved: PropertyDescriptor | undefined;
  let wasOwn = false;
  return {
    arm: () => {
      wasOwn = Object.hasOwn(holder, key);
      saved = Object.getOwnPropertyDescriptor(holder, key);
      const value = wrap(Reflect.get(holder, key) as Callable);
      Object.defineProperty(holder, key, {
        value,
        writable: true,
        configurable: true,
        enumerable: saved?.enumerable ?? false,
      });
    },
    disarm: () => {
      if (wasOwn && saved !== undefined) Object.defineProperty(holder, key, saved);
      else Reflect.deleteProperty(holder, key);
    },
  };
}

/**
 * Reports a call as a leak, and makes the call nevertheless: the run ends only after this event, and its code must not
 * fail until then.
 */
function watch(name: string): (original: Callable) => unknown {
  return (original) =>
    function (this: unknown, ...args: unknown[]): unknown {
      active?.onLeak(name);
      return outsideWindow(() => Reflect.apply(original, this, args));
    };
}

/**
 * Like `watch`, but a timer created inside a simulation is never armed, because it would fire during a different one.
 */
function watchTimer(name: string): (original: Callable) => unknown {
  return (original) =>
    function (this: unknown, ...args: unknown[]): unknown {
      if (active === undefined) return Reflect.apply(original, this, args);
      active.onLeak(name);
      return outsideWindow(() => clearedTimer());
    };
}

function clearedTimer(): NodeJS.Timeout {
  const timer = setTimeout(() => {}, 0x7fff_ffff);
  clearTimeout(timer);
  return timer;
}

/** Allows small powers of two, which are exact on every host. Node's `Response` computes them to check its status. */
function watchPow(original: Callable): unknown {
  const watched = watch("Math.pow")(original) as Callable;
  return (base: number, exponent: number) => {
    const isExact = (base === 2 || base === -2) && Number.isInteger(exponent) && exponent >= 0 && exponent <= 64;
    return (isExact ? original : watched)(base, exponent);
  };
}

function watchDate(original: Callable): unknown {
  return new Proxy(original, {
    construct(target, args, newTarget) {
      if (args.length === 0) active?.onLeak("new Date()");
      return Reflect.construct(target, args, newTarget) as object;
    },
    apply(target, self, args) {
      active?.onLeak("Date()");
      return Reflect.apply(target, self, args);
    },
  });
}

const subtlePrototype: object = Object.getPrototypeOf(globalThis.crypto.subtle);
const SUBTLE_METHODS = Object.getOwnPropertyNames(subtlePrototype).filter((name) => name !== "constructor");

/** Replaces the methods of an object that have one of these names. Versions of Node differ in what they have. */
function poisonAll(holder: object, names: readonly string[], shown: string): readonly Poison[] {
  const there = names.filter((name) => typeof Reflect.get(holder, name) === "function");
  return there.map((name) => poison(holder, name, watch(`${shown}.${name}`)));
}

const POISONS: readonly Poison[] = [
  poison(globalThis.Date, "now", watch("Date.now")),
  poison(globalThis, "Date", watchDate),
  poison(globalThis.performance, "now", watch("performance.now")),
  poison(process, "uptime", watch("process.uptime")),
  poison(process.hrtime, "bigint", watch("process.hrtime.bigint")),
  poison(globalThis.Math, "random", watch("Math.random")),
  // The last bits of their results differ between hosts and V8 versions.
  poison(globalThis.Math, "log", watch("Math.log")),
  poison(globalThis.Math, "exp", watch("Math.exp")),
  poison(globalThis.Math, "pow", watchPow),
  poison(globalThis, "setTimeout", watchTimer("setTimeout")),
  poison(globalThis, "setInterval", watchTimer("setInterval")),
  poison(globalThis, "setImmediate", watchTimer("setImmediate")),
  poison(globalThis.crypto, "getRandomValues", watch("crypto.getRandomValues")),
  poison(globalThis.crypto, "randomUUID", watch("crypto.randomUUID")),
  poison(globalThis.String.prototype, "localeCompare", watch("String.prototype.localeCompare")),
  // Node 24 and newer report neither synchronous random bytes nor the end of a job of WebCrypto to `async_hooks`.
  ...poisonAll(cryptoModule, RANDOM_SOURCES, "node:crypto"),
  ...poisonAll(subtlePrototype, SUBTLE_METHODS, "crypto.subtle"),
];
