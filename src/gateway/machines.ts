import {
  type Caller,
  checkAllowed,
  checkArity,
  optionsOf,
  quoted,
  type RemoteCall,
  type RemoteHost,
  type Step,
  WindowShare,
} from "../collections/remote/index.ts";
import { badOption, wrongCall } from "../env/index.ts";
import type { AnyMachine, Consistency, Group } from "../groups/index.ts";
import { jsonOf } from "./reply.ts";

/** The groups with custom state machines that a gateway exposes. */
export class RemoteMachines {
  readonly #host: RemoteHost;
  readonly #groups = new Map<string, Group<AnyMachine>>();
  readonly #window = new WindowShare();

  constructor(host: RemoteHost, groups: readonly Group<AnyMachine>[], isTaken: (name: string) => boolean) {
    this.#host = host;
    for (const group of groups) {
      if (typeof group?.execute !== "function")
        throw badOption("machines", "must hold groups from `network.groups.join`");
      const { name } = group;
      if (this.has(name) || isTaken(name))
        throw badOption("machines", `has the name ${quoted(name)}, which the gateway already exposes`);
      this.#groups.set(name, group);
    }
  }

  has(name: string): boolean {
    return this.#groups.has(name);
  }

  plan(call: RemoteCall, caller: Caller, isWeak: boolean): Step {
    const [name, method, input] = call;
    const group = checkAllowed(caller.grant, "read", name, this.#groups.get(name));
    const timeoutMs = (): number => this.#host.deadlineOf(caller).timeoutMs;
    if (method === "query") {
      const consistency = (optionsOf(call, 1, ["consistency"]).consistency ??
        (isWeak ? "weak" : "strong")) as Consistency;
      return {
        type: "task",
        isRepeatable: true,
        run: () => group.query(input as never, { consistency, timeoutMs: timeoutMs() }),
      };
    }
    if (method !== "execute")
      throw wrongCall("method", `${quoted(name)} has no remote method ${quoted(method)}: use query, execute`);
    checkAllowed(caller.grant, "write", name, group);
    checkArity(call, 1);
    if (caller.seq !== undefined)
      throw wrongCall("seq", "a numbered request may be resent, which would repeat `execute`: send it without `seq`");
    const execute = () => group.execute(input as never, { timeoutMs: timeoutMs() });
    return { type: "task", run: () => this.#window.use({ bytes: jsonOf(input).length }, execute) };
  }
}
