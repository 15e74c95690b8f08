// A process that has not loaded the package yet. Each method returns the milliseconds from the import until a write is acknowledged.
import { built } from "./measure.mjs";

export class ColdStart {
  async asClient({ urls: [leader], token }, key, value) {
    const began = performance.now();
    const { connect } = await built("client-node.js");
    await connect(leader, { token }).collection("texts").set(key, value);
    return performance.now() - began;
  }

  async asObserver({ secret, address }, key, value) {
    const began = performance.now();
    const { defineMap, Network } = await built("index.js");
    const network = await Network.create("bench", { secret, bootstrap: address, listen: "127.0.0.1:0", logger: false });
    const group = network.collections.join("bench", { leadership: "observer" });
    await group.collection(defineMap("texts")).set(key, value);
    const ms = performance.now() - began;
    await network.close();
    return ms;
  }
}
