/**
 * The calls of remote clients, on the member that runs their gateway. `RemoteCollections` turns a call into a `Step`,
 * and `RemoteSender` sends the steps that write. Nothing here knows HTTP or JSON. See docs/internals/gateway.md.
 */

export { SESSION } from "../state/index.ts";
export {
  type CallContext,
  type Caller,
  checkAllowed,
  checkArity,
  optionsOf,
  quoted,
  type RemoteAnswer,
  type RemoteCall,
  type Step,
  type WriteStep,
  withoutNulls,
} from "./calls.ts";
export { RemoteHost } from "./host.ts";
export { callHashOf, SessionIds } from "./ids.ts";
export type { Page } from "./pages.ts";
export { RemoteCollections } from "./remote-collections.ts";
export { planClose, RemoteSender } from "./sender.ts";
export type { RemoteWatch } from "./watches.ts";
export { WindowShare } from "./window-share.ts";
export { isCall } from "./writes.ts";
