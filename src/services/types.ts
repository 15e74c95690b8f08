import type { AdmissionRule, Peer, PeerCount } from "../discovery/index.ts";
import type { Deadline, Handle, Options } from "../env/index.ts";
import type { PeerId } from "../identity/index.ts";

/**
 * The result of `defineService`. Callers pass `In` and get `Reply`. The handler receives `Request` and returns
 * `ReplyIn`.
 */
export interface ServiceDefinition<Request, Reply, In = Request, ReplyIn = Reply> {
  readonly name: string;
  /** Only carries the types. */
  readonly "~types"?: [(request: In) => void, Request, Reply, (reply: ReplyIn) => void];
}

/** The second argument of a service's handler. */
export interface Call {
  /** The caller. Its id is authenticated by the connection. */
  readonly from: Peer;
  /**
   * Aborts when the reply is no longer needed: the deadline passed, the caller aborted or closed its client, or the
   * connection broke. Pass it on to further calls.
   */
  readonly signal: AbortSignal;
}

/** Request and reply between nodes. */
export interface Services {
  /**
   * Answers a service's calls on this node. The handle's `close` sends new calls to other servers and waits for the
   * running ones, so a handler must not await it.
   *
   * @example
   * const server = network.services.serve(Quotes, ({ item }) => fetchPrice(item), { concurrency: 50 });
   *
   * @param handler - throw a `Rejection` to give the caller a reason. Any other error gives it `call-failed` and is
   * logged here, even after an abort, unless it is the signal's reason or has that as its `cause`
   * @param options.require - the peers that may call. Default: all
   * @param options.concurrency - the maximum number of running calls. Further ones go to other servers, or wait at
   * their callers. Default 1,024
   * @throws `definition-conflict`: this node already serves the service
   * @throws `too-large`: this node already serves 256 services
   * @throws `bad-option`, `closed`
   */
  serve<Request, Reply, In, ReplyIn = Reply>(
    service: ServiceDefinition<Request, Reply, In, ReplyIn>,
    handler: (request: Request, call: Call) => NoInfer<ReplyIn> | Promise<NoInfer<ReplyIn>>,
    options?: Options<{ require: AdmissionRule; concurrency: number }>,
  ): Handle;

  /**
   * Creates a client for a service. Returns immediately, even if the service has no server. Keep the client for all
   * calls, because it connects to all servers, including one on this node.
   *
   * @example
   * const quotes = network.services.connect(Quotes);
   * const price = await quotes.call({ item: "tea" });
   *
   * @param options.require - the servers to use. Default: all
   * @param options.timeoutMs - the timeout of calls that do not set one. Default 10,000
   * @param options.onlineWhen - how many servers must take calls for the client to be online. Until then, calls wait.
   * Default: one
   * @throws `overloaded`: this node already has 256 clients
   * @throws `bad-option`, `closed`
   */
  connect<Request, Reply, In, ReplyIn = Reply>(
    service: ServiceDefinition<Request, Reply, In, ReplyIn>,
    options?: Options<{ require: AdmissionRule; timeoutMs: number; onlineWhen: PeerCount }>,
  ): ServiceClient<In, Reply>;
}

/**
 * Calls a service. `close` fails the open calls and aborts their handlers.
 *
 * A client ejects a server that fails much more often than its best one, typically after three failures in a row. A
 * `call-failed`, a lost connection and a timeout count, including that of `AbortSignal.timeout`. A `Rejection` or any
 * other abort does not. The ejected server gets one trial call after a second and 8 calls, then less often, down to one
 * per 30 seconds and 32 calls. If the other servers are full, it is tried sooner. It is back as soon as a call
 * succeeds. If all servers fail, none is ejected, and the node reports `service-failing`. An ejected server stays in
 * `client.servers`, and still gets calls with `to`.
 *
 * If all servers are busy, calls queue in the client. They leave the queue in order, except that one with too little
 * time left to finish lets newer ones go first.
 *
 * A caller may block too. Its handlers keep running, and it gets the replies that arrived meanwhile, even if their
 * deadlines have passed since.
 *
 * Even without a deadline, open calls end about 12 seconds after the server's host is gone or unreachable, and their
 * handlers are aborted 30 seconds after the caller's is. Calls also end after 30 seconds if an unresponsive process is
 * behind a NAT, firewall or relay, because its host cannot be probed.
 */
export interface ServiceClient<In, Reply> extends Handle {
  /** Whether the servers that take calls meet `onlineWhen`. False once the client is closed. */
  readonly isOnline: boolean;
  /** The servers that take calls from this client. */
  readonly servers: readonly Peer[];
  readonly when: {
    /**
     * Resolves once the client is online, or, with a rule, once `minimumOf` servers (default: one) match it and take
     * calls. Waits forever without `timeoutMs`.
     *
     * @throws `closed`
     */
    online(rule?: PeerCount & Deadline): Promise<void>;
    /**
     * Waits until `isOnline` is false, by default forever. Resolves immediately on a client that is not online yet, so
     * await `online` first.
     */
    offline(options?: Deadline): Promise<void>;
  };
  /**
   * Calls the service on one of its servers, and resolves with the reply. It waits for a server until the deadline. A
   * call that fails may still have run, so check the error's `outcome` before you retry.
   *
   * @example
   * const price = await quotes.call({ item: "tea" }, { timeoutMs: 2_000 });
   *
   * @param options.to - call only this server
   * @throws `no-server`, `closed`, or the reason of `signal`: the call did not start
   * @throws `no-reply`, `call-failed`: the call may have had an effect
   * @throws `call-rejected`: the handler threw a `Rejection`
   * @throws `schema-rejected`, `not-encodable`, `too-large`, `overloaded`, `bad-option`
   */
  call(request: In, options?: Deadline & Options<{ to: PeerId }>): Promise<Reply>;
}
