import { mock } from "node:test";
import { MemberConnection } from "../../../src/groups/peers/member-connection.ts";
import type { Nodes } from "./nodes.ts";

const CALLS = 50;

/** Makes the call back to back, and returns how many frames all members send for each, on average. */
export async function framesPerCall(nodes: Nodes, call: () => Promise<unknown>): Promise<number> {
  const send = mock.method(MemberConnection.prototype, "send");
  try {
    for (let count = 0; count < CALLS; count++) await call();
    // Delayed frames count too.
    await nodes.sleep(10);
    return send.mock.callCount() / CALLS;
  } finally {
    send.mock.restore();
  }
}
