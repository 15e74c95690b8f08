/**
 * Topics are publish and subscribe with dynamic channels. They use the codecs, schemas, matching, queues and metrics of
 * streams, but two nodes share one link in both directions, and a subscription is a message on that link instead of a
 * new connection.
 *
 * The path of a message, from `publish` to a subscription:
 *
 * 1. `TopicHandle`: checks the arguments.
 * 2. `LocalTopic`: encodes the value once, and keeps the order of the messages that wait.
 * 3. `TopicLink`: finds the peer's interests in a `ChannelIndex`, numbers the message for each of them, and queues it.
 * 4. The peer's `TopicLink`: decodes it, and derives `missed` from the numbers.
 * 5. `Mailbox`: the queue of one subscription.
 *
 * `TopicMesh` keeps one link to each peer, and `Confirmations` decides how long `subscribe` and the first `publish`
 * wait. `EarlyMessages` serves the links that open after that, and `BrokenLinks` reports what may be lost between two
 * links. docs/internals/streams.md explains the design.
 *
 * The node with the lower id dials, and the other one tries after half a second, in case it cannot be dialed. Both ends
 * yield to the event loop after as many messages as a subscription holds by default, so a burst does not overflow the
 * queue of a prompt reader.
 */
export { defineTopic } from "./define.ts";
export { TopicRegistry } from "./registry.ts";
export type {
  SubscribeOptions,
  Subscribing,
  Topic,
  TopicDefinition,
  TopicLoss,
  TopicMessage,
  TopicOptions,
  Topics,
} from "./types.ts";
