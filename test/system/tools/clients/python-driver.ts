import { spawn } from "node:child_process";
import { join } from "node:path";
import { type Children, linesOf } from "../../../support/children.ts";
import { ROOT } from "../../../support/root.ts";
import { tool } from "../programs.ts";
import { type Connect, type Driver, LEASE_MS } from "./driver.ts";

/** Starts one process for all Python clients. Resolves once it has imported the package. */
export async function startPython(children: Children): Promise<Connect> {
  const env = { ...process.env, no_proxy: "*", PYTHONPATH: join(ROOT, "clients/python/src") };
  const script = join(ROOT, "clients/python/tests/driver.py");
  const child = children.add(spawn(tool("python").path, [script], { env, stdio: ["pipe", "pipe", "inherit"] }));
  const open = new Map<number, { resolve(result: unknown): void; reject(error: unknown): void }>();
  const answerTo = (id: number) => new Promise((resolve, reject) => open.set(id, { resolve, reject }));
  let lastId = 0;
  linesOf(child).on("line", (line) => {
    const [id, error, result] = JSON.parse(line);
    if (error) open.get(id)?.reject(error);
    else open.get(id)?.resolve(result);
    open.delete(id);
  });
  child.on("exit", () => {
    for (const { reject } of open.values()) reject(new Error("the Python driver has exited"));
  });
  await answerTo(0);
  return (settings) => {
    const client = { ...settings, leaseMs: LEASE_MS, id: ++lastId };
    const call = (method: string, ...input: unknown[]) => {
      child.stdin.write(`${JSON.stringify([++lastId, client, method, input])}\n`);
      return answerTo(lastId);
    };
    // With a `then`, a driver would count as a promise.
    const get = (_: unknown, method: string) => (method === "then" ? undefined : call.bind(undefined, method));
    return new Proxy({}, { get }) as Driver;
  };
}
