// Our side of `counters`: members with a state machine and a gateway, and their callers. It uses only the public API.
import { BaseMember } from "./base-member.mjs";
import { Counted } from "./counted.mjs";
import { serveGateway } from "./http.mjs";
import { built } from "./measure.mjs";

const { defineMachine } = await built("index.js");
const { connect } = await built("client-node.js");

const Counters = defineMachine("counters", {
  // Restate also keeps a key for a day. A run can make more keys than the default `maxBytes` holds.
  idempotency: { keepMs: 86_400_000, maxBytes: 2 ** 30 },
  state: () => ({ values: new Map() }),
  commands: { add: ({ values }, name) => values.set(name, (values.get(name) ?? 0) + 1).get(name) },
  queries: { get: ({ values }, name) => values.get(name) ?? 0 },
});

export class CountersMember extends BaseMember {
  #store;

  async join(expect) {
    this.group = this.network.groups.join("counters", { machine: Counters, expect });
    // A gateway needs a group of collections.
    this.#store = this.network.collections.join("store", { expect });
    await Promise.all([this.group.when.online(), this.#store.when.online()]);
  }

  /** @returns the URL of a new gateway */
  serve(token) {
    return serveGateway({ group: this.#store, collections: [], machines: [this.group], token });
  }
}

export class GatewayCallers extends Counted {
  open(url) {
    const counters = connect(url, { token: this.options.token }).machine("counters");
    return {
      add: async (name, idempotencyKey) => (await counters.execute({ add: name }, { idempotencyKey })).result,
      get: async (name) => (await counters.query({ get: name })).result,
    };
  }
}
