import { createHash } from "node:crypto";
import { Module } from "@nestjs/common";
import { APP_GUARD } from "@nestjs/core";
import { ThrottlerGuard, ThrottlerModule, type ThrottlerStorage } from "@nestjs/throttler";
import { defineMap, type Network } from "mosaik";
import { NETWORK } from "./mosaik.module.js";

function createStorage(network: Network): ThrottlerStorage {
  const hits = network.collections.join("web").collection(defineMap<string, number>("throttler"));
  const expiry = (ms: number) => ({ ttlMs: Math.max(1, Math.ceil(ms)) });
  return {
    async increment(client, windowMs, limit, blockMs, name) {
      const key = createHash("sha256").update(`${name}:${client}`).digest("base64url"); // a key has at most 1 KiB
      const { result: totalHits } = await hits.increment(key, 1, expiry(windowMs));
      if (totalHits === limit + 1 && blockMs > 0) await hits.touch(key, expiry(blockMs));
      const seconds = Math.ceil((hits.entry(key)?.expiresInMs ?? 0) / 1_000);
      return { totalHits, isBlocked: totalHits > limit, timeToExpire: seconds, timeToBlockExpire: seconds };
    },
  };
}

@Module({
  imports: [
    ThrottlerModule.forRootAsync({
      inject: [NETWORK],
      useFactory: (network: Network) => ({
        storage: createStorage(network),
        throttlers: [{ limit: Number(process.env.RATE_LIMIT ?? 600), ttl: 60_000 }],
      }),
    }),
  ],
  providers: [{ provide: APP_GUARD, useClass: ThrottlerGuard }],
})
export class ThrottlingModule {}
