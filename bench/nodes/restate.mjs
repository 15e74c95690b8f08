// Restate's side of `counters`: its service process, and its callers. The SDK is not a dependency of this package, so its folder is an option.
import { Agent } from "node:http";
import { createRequire } from "node:module";
import { join } from "node:path";
import { Counted } from "./counted.mjs";
import { post } from "./http.mjs";

export class RestateService {
  #restate;

  constructor({ folder }) {
    // By default, the SDK logs every call.
    process.env.RESTATE_LOGGING = "ERROR";
    this.#restate = createRequire(join(folder, "package.json"))("@restatedev/restate-sdk");
  }

  /** Serves each counter as a virtual object, over HTTP/2. @returns the port */
  listen() {
    const get = async (context) => (await context.get("value")) ?? 0;
    const add = async (context) => {
      const value = (await get(context)) + 1;
      context.set("value", value);
      return value;
    };
    const counter = this.#restate.object({ name: "counter", handlers: { add, get } });
    return this.#restate.serve({ services: [counter], port: 0 });
  }
}

/** They use `node:http` with keep-alive, as our client does. */
export class RestateCallers extends Counted {
  open(url) {
    const { hostname, port } = new URL(url);
    const target = { hostname, port, method: "POST", agent: new Agent({ keepAlive: true }) };
    return {
      add: (name, key) => post({ ...target, path: `/counter/${name}/add`, headers: { "idempotency-key": key } }),
      get: (name) => post({ ...target, path: `/counter/${name}/get` }),
    };
  }
}
