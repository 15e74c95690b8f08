import { type AdmissionRule, checkRule } from "../discovery/index.ts";
import { checkFields, LIMITS, mosaikError } from "../env/index.ts";
import { idOfName, type UniqueId } from "../identity/index.ts";
import { RULE_FIELDS } from "../matching/index.ts";
import { haveSameContent, type StreamRegistry, type StreamRuntime, type StreamsOptions } from "../streams/index.ts";
import type { ProtocolHandler } from "../transport/index.ts";
import { CLOSE } from "../wire/index.ts";
import { runtimeOfTopic, STREAM_PREFIX } from "./define.ts";
import { TopicHandle } from "./handle.ts";
import { LocalTopic } from "./local-topic.ts";
import { decodeTopicHello, TOPIC_PROTOCOL } from "./messages.ts";
import type { Topic, TopicDefinition, TopicOptions, Topics } from "./types.ts";

export type TopicsOptions = Pick<StreamsOptions, "env" | "networkId" | "endpoint" | "directory" | "logger"> & {
  readonly streams: StreamRegistry;
};

interface OpenTopic {
  readonly topic: LocalTopic;
  /** What all handles must agree on. */
  readonly settings: object;
  /** The handles that have not finished closing. */
  readonly handles: Set<Topic<never, unknown>>;
  /** The number of handles that have not started to close. */
  users: number;
  readonly detach: () => void;
}

/** Opens the topics of a network on this node, and passes incoming links to them. */
export class TopicRegistry implements Topics {
  readonly #options: TopicsOptions;
  readonly #open = new Map<UniqueId, OpenTopic>();
  #isClosed = false;

  /** Create the registry before the endpoint listens. */
  constructor(options: TopicsOptions) {
    this.#options = options;
    options.endpoint.handle(TOPIC_PROTOCOL, this.#protocolHandler());
  }

  open<In, Out>(definition: TopicDefinition<In, Out>, options: TopicOptions = {}): Topic<In, Out> {
    const runtime = runtimeOfTopic(definition);
    const { name, schema, codec } = runtime;
    checkFields(options, "options", ["require"]);
    const require = checkRule("require", options.require, RULE_FIELDS);
    if (this.#isClosed) throw mosaikError("closed", "the network is closed");
    // Derived twice, so that no stream has the same id.
    const id = idOfName(idOfName(this.#options.networkId, name), "topic");
    const settings = { schema, codec: codec.name, require };
    const known = this.#open.get(id);
    if (known?.users === 0)
      throw mosaikError("closed", `topic \`${name}\` is still closing; await its close() before opening it again`);
    if (known !== undefined && !haveSameContent(known.settings, settings)) {
      const message = `topic \`${name}\` is already open on this node with a different schema, codec or \`require\`; use the same for both`;
      throw mosaikError("definition-conflict", message, { details: { name } });
    }
    return this.#createHandle(id, known ?? this.#start(id, runtime, require, settings));
  }

  /** Plain JSON for debugging. */
  inspect(): readonly object[] {
    return [...this.#open.values()].map(({ topic }) => topic.inspect());
  }

  /** Closes all topics. Queued messages are sent for a limited time, or until `signal` aborts. Idempotent. */
  async close(signal?: AbortSignal): Promise<void> {
    this.#isClosed = true;
    const handles = [...this.#open.values()].flatMap((open) => [...open.handles]);
    for (const handle of handles) void handle.close({ signal });
    await Promise.all(handles.map(({ closed }) => closed));
  }

  #start(id: UniqueId, runtime: StreamRuntime, require: AdmissionRule, settings: object): OpenTopic {
    this.#options.directory.advertiseStream(id);
    const { context, detach } = this.#options.streams.attach(STREAM_PREFIX + runtime.name, {
      channels: (role) => topic.channels(role),
      checkStall: () => topic.checkStall(),
    });
    const topic: LocalTopic = new LocalTopic({ context, id, runtime, require });
    const open: OpenTopic = { topic, settings, handles: new Set(), users: 0, detach };
    this.#open.set(id, open);
    return open;
  }

  #createHandle<In, Out>(id: UniqueId, open: OpenTopic): Topic<In, Out> {
    const handle = new TopicHandle<In, Out>(open.topic, this.#options, async (signal) => {
      if (--open.users > 0) return void open.handles.delete(handle);
      await open.topic.close(signal);
      this.#open.delete(id);
      open.detach();
    });
    open.handles.add(handle);
    open.users++;
    return handle;
  }

  #protocolHandler(): ProtocolHandler {
    const notFound = { refuse: CLOSE.streamNotFound, reason: "this node has not opened this topic" };
    const meshOf = (id: UniqueId) => {
      const mesh = this.#open.get(id)?.topic.mesh;
      return mesh?.isClosed === false ? mesh : undefined;
    };
    return {
      frameBytesMax: LIMITS.streamFrameBytesMax,
      highWaterBytes: LIMITS.consumerLinkBytes,
      versionMin: 1,
      versionMax: 1,
      features: 0,
      accept: ({ payload }, { remoteId }) => {
        const hello = decodeTopicHello(payload);
        return meshOf(hello.topic)?.accept(hello, remoteId) ?? notFound;
      },
      onLink: (link) => {
        const mesh = meshOf(decodeTopicHello(link.remotePayload).topic);
        if (mesh !== undefined) return mesh.onIncoming(link);
        link.start({ onFrame: () => {}, onClose: () => {} });
        void link.close(notFound.refuse, notFound.reason);
      },
    };
  }
}
