import { type BeforeApplicationShutdown, Inject, Injectable, type MessageEvent } from "@nestjs/common";
import { defineTopic, MosaikError, type Network, type Topic } from "mosaik";
import { Observable } from "rxjs";
import { NETWORK } from "./mosaik.module.js";

const OrderChanges = defineTopic<string>("order-changes");

/** Sends the ids of changed orders to the event streams of all processes. */
@Injectable()
export class OrderEvents implements BeforeApplicationShutdown {
  private readonly topic: Topic<string>;
  /** The event streams have their own handle, so that the last requests can still publish after it has closed. */
  private readonly live: Topic<string>;

  constructor(@Inject(NETWORK) network: Network) {
    this.topic = network.topics.open(OrderChanges);
    this.live = network.topics.open(OrderChanges);
  }

  publish(channel: string, id: string): Promise<void> {
    return this.topic.publish(channel, id);
  }

  /** Not `from(subscription)`, which would unsubscribe only when the next message arrives. */
  observe(channel: string): Observable<MessageEvent> {
    return new Observable((subscriber) => {
      const stop = new AbortController();
      const forward = async () => {
        const subscription = await this.live.subscribe(channel, { signal: stop.signal, lossNotices: true });
        subscriber.next({ type: "reload", data: channel });
        for await (const message of subscription) {
          if (message.missed > 0) subscriber.next({ type: "reload", data: channel });
          if (message.channel !== undefined) subscriber.next({ data: message.value });
        }
      };
      forward().then(
        () => subscriber.complete(),
        // A browser reconnects after a stream has ended, but not after an error status.
        (error) => (MosaikError.is(error, "closed") ? subscriber.complete() : subscriber.error(error)),
      );
      return () => stop.abort();
    });
  }

  beforeApplicationShutdown() {
    return this.live.close(); // ends the event streams, which would keep the HTTP server open forever
  }
}
