import { badOption, wrongCall } from "../../env/index.ts";
import type { CollectionDefinition } from "../definition.ts";
import { ATTEMPT_CALLS, planAttemptCall } from "./attempts.ts";
import {
  type CallContext,
  checkAllowed,
  keyOfJob,
  type Permissions,
  quoted,
  type RemoteCall,
  type Step,
} from "./calls.ts";
import { Exposed } from "./exposed.ts";
import type { RemoteHost } from "./host.ts";
import { LOCK_CALLS, RemoteLocks } from "./locks.ts";
import { planPage, planScan } from "./pages.ts";
import type { RemoteSender } from "./sender.ts";
import { Take, TakeSource } from "./take.ts";
import { RemoteWatch } from "./watches.ts";
import { RemoteWrites } from "./writes.ts";

type Method = Readonly<{ need: "read" | "write"; plan: (call: RemoteCall, context: CallContext) => Step }>;

/** The collections that a gateway exposes, with the methods that clients may call. */
export class RemoteCollections {
  readonly #exposed = new Map<unknown, Exposed>();
  readonly #methods = new Map<string, ReadonlyMap<string, Method>>();
  readonly #parts;

  /** @throws `bad-option`, `definition-conflict` */
  constructor(host: RemoteHost, sender: RemoteSender, definitions: readonly CollectionDefinition<unknown>[]) {
    const locks = new RemoteLocks(host, sender, this.#exposed);
    this.#parts = { host, sender, locks, writes: new RemoteWrites(host, locks, this.#exposed) };
    for (const definition of definitions) {
      const exposed = new Exposed(definition, host.access);
      if (this.has(exposed.name)) throw badOption("collections", `has the name ${quoted(exposed.name)} twice`);
      this.#exposed.set(exposed.name, exposed);
      this.#methods.set(exposed.name, this.#methodsOf(exposed));
    }
  }

  has(name: string): boolean {
    return this.#exposed.has(name);
  }

  /** True if the call only renews or ends a lock or a job, which a member that is behind can do too. */
  isLeaseCall([collection, method, , options]: RemoteCall): boolean {
    const { lockRequestOf, queue } = this.#exposed.get(collection)?.methods ?? {};
    if (lockRequestOf !== undefined) return method === "renew" || method === "release";
    return queue !== undefined && ["take", "finish", "fail"].includes(method) && !(Object(options).writes?.length > 0);
  }

  /** Checks the grant and validates the call, without any effect. */
  plan(call: RemoteCall, context: CallContext): Step {
    const [collection, name] = call;
    const { grant } = context.caller;
    if (collection === "" && name === "transaction") return this.#parts.writes.planTransaction(call, context);
    const methods = checkAllowed(grant, "read", collection, this.#methods.get(collection));
    const method = methods.get(name);
    if (method !== undefined) {
      checkAllowed(grant, method.need, collection, this.#exposed.get(collection)).checkNeeds(
        context.caller,
        name,
        method.need,
      );
      return method.plan(call, context);
    }
    throw wrongCall(
      "method",
      `${quoted(collection)} has no remote method ${quoted(name)}: use ${[...methods.keys()].join(", ")}`,
    );
  }

  /** @param onLost - see `FeedReader` */
  watch(grant: Permissions, name: string, options: unknown, onLost: () => void): RemoteWatch {
    return new RemoteWatch(
      this.#parts.host,
      checkAllowed(grant, "read", name, this.#exposed.get(name)),
      options,
      onLost,
    );
  }

  #methodsOf(exposed: Exposed): ReadonlyMap<string, Method> {
    const { host, sender, locks, writes } = this.#parts;
    const { reads, pages = {}, lockRequestOf, queue } = exposed.methods;
    const methods = new Map<string, Method>();
    const add = (names: object, need: Method["need"], plan: Method["plan"]): void => {
      for (const name of Object.keys(names)) methods.set(name, { need, plan });
    };
    add(reads, "read", (call) => ({ type: "read", read: () => exposed.read(call) }));
    if (methods.has("scan")) add({ scan: true }, "read", (call) => planScan(host, exposed, call));
    for (const [name, page] of Object.entries(pages))
      add({ [name]: page }, "read", (call) => planPage(exposed, page, call));
    add(exposed.methods.writes ?? {}, "write", (call, context) => writes.planWrite(call, context));
    if (lockRequestOf !== undefined) add(LOCK_CALLS, "write", (call, context) => locks.plan(call, context));
    if (queue === undefined) return methods;
    add({ get: true }, "read", (call) => ({
      type: "read",
      read: () => exposed.read(call),
      idempotencyKeyIn: keyOfJob,
    }));
    const source = new TakeSource(host, queue);
    add({ take: true }, "write", (call, { caller }) => ({
      type: "task",
      isRepeatable: true,
      run: () => new Take(host, sender, source, call, caller).run(),
    }));
    add(ATTEMPT_CALLS, "write", (call, context) => planAttemptCall(this.#parts, call, context));
    return methods;
  }
}
