import { isMainThread } from "node:worker_threads";
import { type Env, MosaikError } from "../env/index.ts";
import type { CheckedOptions } from "./options.ts";
import { pm2Worker } from "./process-manager-support.ts";

const RETRY_MS = 100;

/**
 * Starts a node in the first slot whose port and directory are free. If none is, waits for a predecessor to release
 * one.
 *
 * @param slots - called for each round. A node without `workers` has one
 * @param start - releases everything if it fails. `mayBeTaken` is false only for the first attempt of a node without
 * `workers`
 * @throws `address-in-use` or `data-dir-locked` after `takeoverTimeoutMs`; other errors of `start` immediately
 */
export async function takeOver<T>(
  env: Env,
  { takeoverTimeoutMs, workers, logger }: CheckedOptions,
  slots: () => Iterable<CheckedOptions>,
  start: (slot: CheckedOptions, mayBeTaken: boolean) => Promise<T>,
): Promise<T> {
  const pm2 = workers === undefined ? undefined : pm2Worker();
  // pm2 stops the predecessor only after `listen_timeout`, because this worker cannot become ready before that.
  const stopMs = pm2 === undefined || takeoverTimeoutMs === 0 ? 0 : pm2.listenTimeoutMs + pm2.killTimeoutMs;
  const timeoutMs = takeoverTimeoutMs + stopMs;
  const endUs = env.clock.monotonicUs() + timeoutMs * 1_000;
  for (let round = 0; ; round++) {
    const taken: MosaikError<"address-in-use" | "data-dir-locked">[] = [];
    for (const slot of slots()) {
      try {
        return await start(slot, round > 0 || workers !== undefined);
      } catch (error) {
        if (!MosaikError.is(error, "address-in-use", "data-dir-locked")) throw error;
        taken.push(error);
      }
    }
    const leftMs = (endUs - env.clock.monotonicUs()) / 1_000;
    if (leftMs <= 0) throw taken[0];
    if (round === 0) {
      const what = taken.map(({ details }) => ("path" in details ? details.path : details.address)).join(" or ");
      const advice = `If that process is another worker of pm2 or node:cluster that keeps running, ${workers === undefined ? "set" : "raise"} \`workers\``;
      // A development server replaces its thread at each save, and the new one starts while the old one is closing.
      const followsThread = !isMainThread && workers === undefined;
      const holder = followsThread ? "thread or process" : "process";
      const waiting = `waiting up to ${timeoutMs / 1_000} s for another ${holder} to release ${what}`;
      if (followsThread || pm2?.isSuccessor === true) logger.info({}, waiting);
      else logger.warn({}, `${waiting}. ${advice}`);
    }
    await new Promise<void>((resolve) => env.after(Math.min(RETRY_MS, Math.ceil(leftMs)), resolve));
  }
}
