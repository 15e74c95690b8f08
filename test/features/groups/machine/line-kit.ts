import { defineClassMachine } from "../../../../src/groups/index.ts";

export const [JOIN, LEAVE] = [{ type: "join" }, { type: "leave" }];

/** A class that ignores `leave` unless it has that command. */
export function line(hasLeave: boolean, options: object = { commands: "unnamed" }, define = defineClassMachine) {
  const create = () => {
    let length = 0;
    return {
      apply({ type }: { type: string }) {
        if (type === "join") length++;
        else if (type === "leave" && hasLeave) length--;
        return length;
      },
      query: (_query: null) => length,
      snapshot: () => [length],
      restore([stored]: Iterable<unknown>) {
        length = stored as number;
      },
    };
  };
  return define("line", create, options as { commands: "unnamed" });
}

export const Old = line(false, { commands: ["join"] });
export const New = line(true, { commands: ["join", "leave"] });
