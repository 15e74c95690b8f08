import { checkFields, type Subscription, wrongCall } from "../../env/index.ts";
import { viewOf } from "../definition.ts";
import type { Key } from "../keys.ts";
import type { Access } from "../member/access-types.ts";
import type { WatchType } from "../remote-methods.ts";
import { changeBytes } from "../views/entry-change-buffer.ts";
import { flagOf, quoted } from "./calls.ts";
import type { AnyView, Exposed } from "./exposed.ts";
import { prefixFilterOf } from "./pages.ts";

const OPTIONS: Record<WatchType, readonly string[]> = { entries: ["initial", "prefix"], list: ["since"], value: [] };

export interface RemoteWatch {
  readonly type: WatchType;
  readonly events: Subscription<unknown>;
}

/** @param onChange - gets the size of each change as it is buffered, so that the gateway can tell how far its reader is behind */
export function openWatch(exposed: Exposed, options: unknown, onChange: (bytes: number) => void): RemoteWatch {
  const type = exposed.methods.watch;
  if (type === undefined) throw wrongCall("watch", `a remote client cannot watch ${quoted(exposed.name)}`);
  checkFields(options, "options", OPTIONS[type]);
  const { initial, prefix } = options as AnyView;
  const where = prefixFilterOf(prefix);
  const watch: Access["watch"] = (name, buffer, wait) => {
    const add = buffer.add.bind(buffer);
    buffer.add = (change, ...more) => {
      add(change, ...more);
      const { key = "", value } = (change.after ?? change.before) as { key?: Key; value: string };
      if (change.isRenewal !== true && where?.(key) !== false) onChange(changeBytes(key, value));
    };
    return exposed.access.watch(name, buffer, wait);
  };
  const view = viewOf(exposed.view, Object.assign(Object.create(exposed.access), { watch }));
  const given = type === "entries" ? { initial: flagOf("initial", initial), where } : options;
  return { type, events: (view as { watch(options: unknown): Subscription<unknown> }).watch(given) };
}
