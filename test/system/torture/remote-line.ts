import { type Client, connect, MosaikError } from "../../../src/client/index.ts";
import type { defineMap } from "../../../src/index.ts";
import type { OperationName } from "../../sim/linearizability/history.ts";
import { isList, REMOTE, type Reply } from "./protocol.ts";

/** Long enough to resend a request that a frozen gateway holds. */
const TIMEOUT_MS = 8_000;

/** Runs operations through `mosaik/client` and the members' gateways, on one map of the bank's group. */
export class RemoteLine {
  readonly isOpen = true;
  readonly #client: Client;

  constructor(urls: readonly string[]) {
    this.#client = connect(urls, { token: REMOTE.token, timeoutMs: TIMEOUT_MS });
  }

  async call(op: OperationName, key: string, input: unknown): Promise<Omit<Reply, "id">> {
    try {
      return { outcome: "ok", output: await this.#operate(op, key, input) };
    } catch (error) {
      if (!MosaikError.is(error)) throw error;
      const isOpen = op !== "read" && (error.outcome === "unknown" || error.outcome === "applied");
      return { outcome: isOpen ? "unknown" : "fail", output: null };
    }
  }

  async #operate(op: OperationName, key: string, input: unknown): Promise<unknown> {
    const map = this.#client.collection<ReturnType<typeof defineMap<string, unknown>>>(REMOTE.map);
    if (op === "read") return (await map.get(key)) ?? (isList(key) ? [] : null);
    if (op === "write") return map.set(key, input).then(() => null);
    if (op === "append") return map.update(key, (list = []) => [...(list as unknown[]), input]).then(() => null);
    const swap = input as { expected: unknown; new: unknown };
    const { result } = await this.#client.transaction(async (on) => {
      const matches = ((await on(map).get(key)) ?? null) === swap.expected;
      if (matches) on(map).set(key, swap.new);
      return matches;
    });
    return result;
  }
}
