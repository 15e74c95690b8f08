import { scrypt } from "node:crypto";
import type { RendezvousHost } from "./types.ts";
import { udpDatagrams } from "./udp.ts";

/** 32 MiB and about 0.1 s in Node's thread pool. All nodes must use the same values, so they never change. */
const SCRYPT = { N: 2 ** 15, r: 8, p: 1, maxmem: 64 * 1024 * 1024 };

export const REAL_HOST: RendezvousHost = {
  datagrams: udpDatagrams(),
  stretch: (secret, salt) =>
    new Promise((resolve, reject) => {
      scrypt(secret, salt, 32, SCRYPT, (error, key) => (error === null ? resolve(key) : reject(error)));
    }),
};
