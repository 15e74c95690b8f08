import type { Logger } from "../../env/index.ts";

/** Option names come from the application, so the set of those already logged needs a bound. */
const LOGGED_MAX = 256;

/** Returns a function that logs each ignored option of a method once. */
export function ignoredOptionLog(logger: Logger | undefined): (method: string, option: string) => void {
  const logged = new Set<string>();
  return (method, option) => {
    const id = `${method} ${option}`;
    if (logged.has(id) || logged.size === LOGGED_MAX) return;
    logged.add(id);
    logger?.warn(
      { method, option },
      `\`${method}\` ignores the option \`${option}\`: remove it, or check its spelling`,
    );
  };
}
