// Our side: many nodes of one network in this process, all bootstrapping from the first.
import { built, countOperations, nowUs } from "./measure.mjs";

const { Network } = await built("index.js");

export class Crowd {
  #secret;
  #networks = [];

  constructor({ secret }) {
    this.#secret = secret;
  }

  /**
   * Makes so many nodes, and waits until all know all others.
   *
   * @returns the time in milliseconds, and the number of nodes that know all others, which is lower if the deadline came first
   */
  async form(count, deadlineMs) {
    const beganUs = nowUs();
    const signal = AbortSignal.timeout(deadlineMs);
    const options = { secret: this.#secret, listen: "127.0.0.1:0", logger: false };
    const first = await Network.create("crowd", options);
    this.#networks = [first];
    const bootstrap = first.status().addresses[0];
    const others = Array.from({ length: count - 1 }, async () => {
      const network = await Network.create("crowd", { ...options, bootstrap });
      this.#networks.push(network);
      return network;
    });
    const knowing = [Promise.resolve(first), ...others].map(async (made) => knowsAll(await made, count - 1, signal));
    const complete = (await Promise.all(knowing)).filter((isComplete) => isComplete).length;
    countOperations(1);
    return { tookMs: (nowUs() - beganUs) / 1000, complete };
  }

  async close() {
    await Promise.all(this.#networks.map((network) => network.close()));
    this.#networks = [];
  }
}

/** Waits until a node knows so many others. It reads events, since `when.found` looks at all peers again for each one that joins. */
async function knowsAll({ discovery }, count, signal) {
  const events = discovery.events({ signal });
  const known = new Set(discovery.peers().map(({ id }) => id));
  if (known.size >= count) return true;
  try {
    for await (const event of events) {
      if (event.type === "reset") for (const { id } of discovery.peers()) known.add(id);
      else if (event.type === "left") known.delete(event.peer.id);
      else known.add(event.peer.id);
      if (known.size >= count) return true;
    }
  } catch (cause) {
    if (!signal.aborted) throw cause;
  }
  return false;
}
