import type { VoterReport } from "../../operate/index.ts";
import { oneLine } from "../../terminal/text/index.ts";
import { lengthOf } from "./status-text.ts";

/** Returns a voter's display name, on a single line. */
export function nameOf({ id, name, label }: { readonly id: string } & Pick<VoterReport, "name" | "label">): string {
  return oneLine(label ?? (name || id.slice(0, 10)));
}

export function silenceOf({ heardMs }: Pick<VoterReport, "heardMs">, nowMs: number): string {
  return heardMs === undefined ? "not seen yet" : `unreachable for ${lengthOf(nowMs - heardMs)}`;
}
