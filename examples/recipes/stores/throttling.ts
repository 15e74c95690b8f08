/**
 * Add `ThrottlingModule` to the `imports` of your root module.
 *
 * A window starts with its first request and is fixed, whereas that of the default storage slides. The first request
 * above the limit blocks the client for `blockDuration`, which defaults to `ttl`. In a CommonJS application, create the
 * storage in the factory of `ThrottlerModule.forRootAsync`, and inject the node from a provider.
 */
import { Module } from "@nestjs/common";
import { APP_GUARD } from "@nestjs/core";
import { ThrottlerGuard, ThrottlerModule, type ThrottlerStorage } from "@nestjs/throttler";
import { defineMap } from "mosaik";
import { expiry, hash, network, web } from "./shared.js";

const hits = web.collection(defineMap<string, number>("throttler"));

const storage: ThrottlerStorage = {
  async increment(client, windowMs, limit, blockMs, name) {
    const key = hash(`${name}:${client}`);
    const { result: totalHits } = await hits.increment(key, 1, { expiresAt: network.clock.nowMs() + windowMs });
    if (totalHits === limit + 1 && blockMs > 0) await hits.touch(key, expiry(blockMs));
    const seconds = Math.ceil((hits.entry(key)?.expiresInMs ?? 0) / 1_000);
    return { totalHits, isBlocked: totalHits > limit, timeToExpire: seconds, timeToBlockExpire: seconds };
  },
};

@Module({
  imports: [ThrottlerModule.forRoot({ storage, throttlers: [{ limit: 10, ttl: 60_000 }] })],
  providers: [{ provide: APP_GUARD, useClass: ThrottlerGuard }],
})
export class ThrottlingModule {}
