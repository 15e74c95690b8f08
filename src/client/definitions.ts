import { type ClientRules, clientRulesOf, type Need } from "../collections/index.ts";

/** The rules of the definition with which a collection was opened. */
export type OpenedRules = Readonly<{
  prepare(method: string, input: unknown[]): unknown[];
  startUpdate(stored: unknown): ReturnType<ClientRules["startUpdate"]>;
}>;

/** The definitions that a client was given, and what they leave to its gateways. */
export class ClientDefinitions {
  /** By collection object. It has none if it was opened by name. */
  readonly rules = new WeakMap<object, OpenedRules>();
  /** By the name of a collection, the options that the gateway's definition must have. */
  readonly #needs = new Map<string, Set<string>>();

  /** Makes the collection's methods validate their arguments. */
  apply(collection: Record<string, unknown>, name: string, definition: unknown): void {
    const rules = clientRulesOf(definition);
    if (!rules?.options.length) return;
    const need: Need = (option) => this.#needs.set(name, (this.#needs.get(name) ?? new Set<string>()).add(option));
    for (const option of rules.needs) need(option);
    const prepare: OpenedRules["prepare"] = (method, input) => rules.prepare(method, input, need);
    this.rules.set(collection, { prepare, startUpdate: (stored) => rules.startUpdate(stored, need) });
    for (const [method, call] of Object.entries(collection as Record<string, (...input: unknown[]) => unknown>)) {
      // These two return no promise, and take no key or value.
      if (method === "watch" || method === "work") continue;
      collection[method] = (...input: unknown[]): unknown => {
        try {
          return call(...prepare(method, input));
        } catch (error) {
          return Promise.reject(error);
        }
      };
    }
  }

  /** The value of `NEEDS_HEADER` for a request. It is empty if the request needs nothing. */
  needsOf(body: string): string {
    return [...this.#needs]
      .filter(([name]) => body.includes(`[${JSON.stringify(name)},`))
      .flatMap(([name, options]) => [...options].map((option) => `${encodeURIComponent(name)}=${option}`))
      .join("&");
  }
}
