import { deepEqual, equal, rejects } from "node:assert/strict";
import { test } from "node:test";
import { parsePeerAddress, serviceNameOf } from "../address.ts";
import { resolveService } from "./resolve-srv.ts";

const NAME = "_mosaik._tcp.orders.shop.svc.cluster.local";
const never = (): AbortSignal => new AbortController().signal;
const answering = (...records: readonly (readonly [name: string, port: number, priority: number])[]) => ({
  resolveSrv: async () => records.map(([name, port, priority]) => ({ name, port, priority, weight: 1 })),
  cancel: () => {},
});
const HOSTS: Readonly<Record<string, readonly string[]>> = {
  "a.shop:7000": ["10.0.0.1:7000"],
  "b.shop:7001": ["10.0.0.2:7001"],
};
const resolve = async (target: string): Promise<readonly string[]> =>
  HOSTS[target] ?? Promise.reject(new Error("gone"));

test("`srv:` and a full name is a record, and a host that is called srv stays a host", () => {
  equal(serviceNameOf(`srv:${NAME}`), NAME);
  deepEqual(parsePeerAddress(`srv:${NAME}`), { id: undefined, addresses: [`srv:${NAME}`] });
  for (const text of ["srv:7000", "srv:", "srv:orders", "srv:a.b:7000", "srv:a b.c"])
    equal(serviceNameOf(text), undefined, text);
});

test("targets come by priority, without those that are gone or make no sense", async () => {
  const resolver = answering(["B.shop", 7001, 20], ["gone.shop", 7000, 0], ["", 0, 0], ["a.shop", 7000, 10]);
  deepEqual(await resolveService(NAME, never(), resolve, resolver), ["10.0.0.1:7000", "10.0.0.2:7001"]);
  await rejects(resolveService(NAME, never(), resolve, answering(["gone.shop", 7000, 0])), { failure: "unreachable" });
});

test("a missing record says what to write, and an abort cancels the query", async () => {
  let cancel = (): void => {};
  const silent = {
    resolveSrv: () => new Promise<never>((_, reject) => (cancel = () => reject(new Error("ECANCELLED")))),
    cancel: () => cancel(),
  };
  const missing = resolveService(NAME, never(), resolve, silent);
  cancel();
  await rejects(missing, { failure: "unreachable", message: /use the fully qualified name/ });
  const controller = new AbortController();
  const aborted = resolveService(NAME, controller.signal, resolve, silent);
  controller.abort(new Error("enough"));
  await rejects(aborted, { message: "enough" });
});
