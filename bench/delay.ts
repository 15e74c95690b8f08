/** Links with a delay, as between the zones of a data center. They need no privileges, unlike `tc netem`, which many kernels also lack. */
import type { Hosts } from "./hosts.ts";

/** In each direction. */
export const DELAY_US = 1_000;

/** Returns the port at which others reach a server that listens on `port`. */
export type Route = (port: number) => Promise<number>;

export const DIRECT_ROUTE: Route = async (port) => port;

export interface DelayedLinks {
  readonly route: Route;
  /** Sets the least delay in each direction, for all links. It starts at 0. */
  setDelay(us: number): Promise<void>;
}

/** Starts the proxy of `nodes/delay.mjs`, in a process that counts toward neither side's CPU time. */
export async function startDelayedLinks(hosts: Hosts): Promise<DelayedLinks> {
  const proxy = await hosts.start().make("delay", "DelayProxy");
  return { route: (port) => proxy.call("route", port), setDelay: (us) => proxy.call("setDelay", us) };
}
