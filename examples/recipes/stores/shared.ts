import { createHash } from "node:crypto";
import { Network } from "mosaik";

export const network = await Network.fromEnv("shop");
export const web = network.collections.join("web");

/** A map's keys are limited to 1 KiB, but the libraries build theirs from user input. */
export const hash = (key: string | number) => createHash("sha256").update(String(key)).digest("base64url");

/** With 0, the entry never expires. */
export const expiry = (ms: number) => (ms > 0 ? { ttlMs: Math.ceil(ms) } : {});
