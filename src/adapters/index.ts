/**
 * Adapters that back sessions, rate limits, caches and socket.io with mosaik instead of Redis, and that show job queues
 * in Bull Board.
 *
 * They depend on none of those packages. If a package requires extending its base class, the caller passes it in.
 */

export { type BullBoardOptions, bullBoardAdapter } from "./bull-board.ts";
export { type FastifyLimitStorage, fastifyRateLimitStore } from "./fastify-rate-limit.ts";
export { type KeyvOptions, type KeyvStorage, keyvStore } from "./keyv.ts";
export { type LimitStorage, rateLimitStore } from "./rate-limit.ts";
export { type SessionOptions, sessionStore } from "./sessions.ts";
export { type SocketOptions, socketAdapter } from "./socket-io/index.ts";
export type { StoreOptions } from "./store-options.ts";
