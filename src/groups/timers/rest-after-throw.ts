const REST = { factor: 4, msMin: 10, msMax: 10_000 } as const;

/**
 * How long to wait before sending a command that has just thrown again. A throw can cost a rebuild, during which all
 * commands wait, so the rest is a multiple of the time that it took.
 */
export function restAfterThrowMs(tookMs: number): number {
  return Math.min(REST.msMax, Math.max(REST.msMin, REST.factor * tookMs));
}
