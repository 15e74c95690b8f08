// Our side: the server or the client of a service. It uses only the public API.
import { built, echoRateOf } from "./measure.mjs";

const { defineService, Network } = await built("index.js");

const Echo = defineService("bench-echo");

export class RpcEnd {
  #network;
  #client;

  /** Creates the network. @returns the address at which others reach it */
  async create(bootstrap) {
    const options = { secret: "secret of the rpc bench", listen: "127.0.0.1:0", logger: false };
    this.#network = await Network.create("bench", bootstrap === undefined ? options : { ...options, bootstrap });
    return this.#network.status().addresses[0];
  }

  serve() {
    this.#network.services.serve(Echo, (request) => request);
  }

  async connect() {
    this.#client = this.#network.services.connect(Echo);
    await this.#client.when.online();
  }

  calls(shape) {
    return echoRateOf(
      (request) => this.#client.call(request),
      (reply) => reply.length,
      shape,
    );
  }
}
