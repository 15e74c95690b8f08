// HTTP clients of mosaik's gateways and of etcd's JSON API. Both use `node:http` with keep-alive.
import { Agent } from "node:http";
import { post } from "./http.mjs";
import { Keyed } from "./keyed.mjs";
import { built } from "./measure.mjs";

const { connect } = await built("client-node.js");

/** Subclasses have `open(url)`, which returns a client with `get` and `set`. */
class HttpClients extends Keyed {
  #urls;
  #only;
  #idle = [];

  /** @param urls - the leader's first */
  constructor({ urls }) {
    super();
    this.#urls = urls;
  }

  /** One client sends all calls to the leader. Several are spread over all servers, and each has one call in flight. */
  use(count) {
    this.#idle = Array.from({ length: count }, (_, at) => this.open(this.#urls[at % this.#urls.length]));
    this.#only = count === 1 ? this.#idle[0] : undefined;
  }

  async get(key) {
    if ((await this.#only.get(key)) === undefined) throw new Error(`${key} was written, but is missing`);
  }

  set(key, value) {
    return this.#only?.set(key, value) ?? this.#setOnIdle(key, value);
  }

  async #setOnIdle(key, value) {
    const client = this.#idle.pop();
    await client.set(key, value);
    this.#idle.push(client);
  }
}

export class GatewayClients extends HttpClients {
  #token;

  constructor(options) {
    super(options);
    this.#token = options.token;
  }

  open(url) {
    return connect(url, { token: this.#token }).collection("texts");
  }
}

export class EtcdJsonClients extends HttpClients {
  open(url) {
    const { hostname, port } = new URL(url);
    const target = { hostname, port, method: "POST", agent: new Agent({ keepAlive: true }) };
    const base64 = (text) => Buffer.from(text).toString("base64");
    return {
      set: (key, value) => post({ ...target, path: "/v3/kv/put" }, { key: base64(key), value: base64(value) }),
      // A range is linearizable by default.
      get: async (key) => (await post({ ...target, path: "/v3/kv/range" }, { key: base64(key) })).kvs?.[0].value,
    };
  }
}
