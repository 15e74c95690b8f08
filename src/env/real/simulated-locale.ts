/** These zones are more than 24 hours apart, so the local date differs at any time, and so do the minutes. */
const TIME_ZONES = { east: "Pacific/Chatham", west: "Etc/GMT+12" } as const;

/** The methods that use the host's locale by default, with the position of their `locales` argument. */
const LOCALE_METHODS: readonly (readonly [owner: object, name: string, at: number])[] = [
  [Number.prototype, "toLocaleString", 0],
  [BigInt.prototype, "toLocaleString", 0],
  [Date.prototype, "toLocaleString", 0],
  [Date.prototype, "toLocaleDateString", 0],
  [Date.prototype, "toLocaleTimeString", 0],
  [String.prototype, "toLocaleLowerCase", 0],
  [String.prototype, "toLocaleUpperCase", 0],
  [String.prototype, "localeCompare", 1],
];

/** Replaces a property until `onOtherHost` returns. */
type Replace = (owner: object, name: string, descriptor: PropertyDescriptor) => void;
type AnyFunction = (...args: unknown[]) => unknown;

/**
 * Runs synchronous code as if on one of two hosts that differ in time zone, default locale and clock. This is only for
 * `checkMachine`; a node never calls it. Everything is restored before it returns.
 */
export function onOtherHost<T>(host: "east" | "west", run: () => T): T {
  const zone = process.env["TZ"];
  const undo: (() => void)[] = [];
  const replace: Replace = (owner, name, descriptor) => {
    const original = Object.getOwnPropertyDescriptor(owner, name);
    // With frozen intrinsics nothing can be replaced, and only the time zone differs.
    if (original !== undefined && Reflect.defineProperty(owner, name, descriptor))
      undo.push(() => Object.defineProperty(owner, name, original));
  };
  try {
    process.env["TZ"] = TIME_ZONES[host];
    if (host === "west") {
      replaceClocks(replace);
      replaceLocale(replace);
    }
    return run();
  } finally {
    for (const step of undo) step();
    if (zone === undefined) delete process.env["TZ"];
    else process.env["TZ"] = zone;
  }
}

/** Turkish differs from most locales in numbers, dates, sort order and case. */
function replaceLocale(replace: Replace): void {
  if (typeof Intl === "undefined") return;
  const locale = new Intl.Collator().resolvedOptions().locale.startsWith("tr") ? "en-US" : "tr-TR";
  const constructors = Object.getOwnPropertyNames(Intl).filter((name) => /^[A-Z]/.test(name) && name !== "Locale");
  for (const [owner, name, at] of [...LOCALE_METHODS, ...constructors.map((name) => [Intl, name, 0] as const)]) {
    const withLocale = (args: unknown[]): unknown[] => Object.assign([...args], { [at]: args[at] ?? locale });
    const value = new Proxy(Reflect.get(owner, name) as AnyFunction, {
      apply: (target, self, args) => Reflect.apply(target, self, withLocale(args)),
      construct: (target, args, newTarget) => Reflect.construct(target, withLocale(args), newTarget),
    });
    replace(owner, name, { value });
  }
}

/**
 * Replaces the functions that read the host's clock without `Date`. Waiting would not reveal them, because a command
 * may keep only the day.
 */
function replaceClocks(replace: Replace): void {
  const now = (globalThis as { Temporal?: { Now: object } }).Temporal?.Now ?? {};
  for (const name of Object.getOwnPropertyNames(now)) {
    const value = (): never => {
      throw new Error(`Temporal.Now.${name}() differs between members: use context.timeMs`);
    };
    replace(now, name, { value });
  }
  if (typeof Intl === "undefined") return;
  const { prototype } = Intl.DateTimeFormat;
  const { formatToParts } = prototype;
  const formatOf = Object.getOwnPropertyDescriptor(prototype, "format")?.get;
  replace(prototype, "formatToParts", {
    value(this: Intl.DateTimeFormat, date: Date | number = 0) {
      return formatToParts.call(this, date);
    },
  });
  replace(prototype, "format", {
    get() {
      const format = formatOf?.call(this) as AnyFunction;
      return (date: unknown = 0) => format(date);
    },
  });
}
