/**
 * Services answer calls directly, without a group, and store nothing.
 *
 * A server announces its service in its catalog entry. A client links to every server that matches its rule, and the
 * server admits or rejects it, as with streams (`src/matching`).
 *
 * The path of a call:
 *
 * 1. `LocalClient` validates and encodes the request, and `Dispatcher` sends it to the least busy server, or queues it.
 * 2. `MessageOutbox` collects the messages of one event-loop tick into frames.
 * 3. `Server` takes a slot (`ConcurrencySlots`) and runs the handler in its turn (`Backlog`), or answers that the call
 *    did not start.
 * 4. `Dispatcher` ends the call, or passes it on if that is safe.
 *
 * `ServerLinks` keeps a client's links, and `ServiceRegistry` opens clients and servers. docs/internals/services.md
 * explains why a call runs at most once.
 */
export { defineService } from "./define.ts";
export { ServiceRegistry, type ServiceStats } from "./registry.ts";
export type { Call, ServiceClient, ServiceDefinition, Services } from "./types.ts";
