// How a client applies the definition that it is given. The definition brings the code, because the portable client has no
// room for it.

export const CLIENT_RULES = Symbol.for("mosaik.client-rules/1");

/** In this header, a request names what the gateway's definitions must have, as in `log=maxLength&users=schema:set`. */
export const NEEDS_HEADER = "mosaik-needs";

/** Records an option that only the gateway can apply. `option:method` limits that to one method. */
export type Need = (option: string) => void;

export interface ClientRules {
  /** The options that the definition states. */
  readonly options: readonly string[];
  /** Those that a client can never apply itself. */
  readonly needs: readonly string[];
  /**
   * Validates the keys and values among the arguments of a call, and returns the arguments to send.
   *
   * @throws `schema-rejected`
   */
  prepare(method: string, input: unknown[], need: Need): unknown[];
  /**
   * Called before the callback of an `update` can modify the stored value.
   *
   * @returns a function that validates the callback's value. It returns what to pass to `set`, and the call's result
   */
  startUpdate(stored: unknown, need: Need): (value: unknown) => readonly [sent: unknown, result: unknown];
}

/** Undefined for a name, and for a definition from 0.13.0 or earlier. */
export function clientRulesOf(definition: unknown): ClientRules | undefined {
  return Object(definition)[CLIENT_RULES];
}
