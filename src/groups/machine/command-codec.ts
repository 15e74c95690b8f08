import {
  encodeMessagePackText,
  type InlineCodec,
  inlineMessagePack,
  readNamed,
  readNamedInput,
  writeNamed,
} from "../../wire/index.ts";
import { UnknownCommand } from "./unknown-name-errors.ts";

/** A command of a `defineMachine`. */
export interface NamedCommand {
  readonly name: string;
  readonly input: unknown;
}

interface KnownName {
  /** The definition's own string, which a `Map` finds faster than a decoded copy. */
  readonly name: string;
  /** The bytes of `[name, input]` before the input, with one character for each. */
  readonly head: string;
}

/**
 * Encodes a command as the MessagePack of `[name, input]`, or of `[name]` if the input is undefined.
 *
 * @param names - the commands that it decodes. Any other name throws `UnknownCommand`
 */
export function commandCodec(names: Iterable<string>): InlineCodec<NamedCommand> {
  const known = new Map<string, KnownName>();
  // The input 0 takes one byte.
  for (const name of names) known.set(name, { name, head: encodeMessagePackText([name, 0], 1).slice(0, -1) });
  // Consecutive commands usually have the same name, which is then compared instead of decoded and looked up.
  let previous: KnownName | undefined;
  return {
    name: inlineMessagePack.name,
    write: (writer, { name, input }) => writeNamed(writer, name, input),
    read: (reader, bytes) => {
      const end = reader.position + bytes;
      if (previous !== undefined && reader.skipAscii(previous.head)) {
        const input = readNamedInput(reader);
        reader.endAt(end);
        return { name: previous.name, input };
      }
      const { name, input } = readNamed(reader);
      reader.endAt(end);
      previous = known.get(name);
      if (previous === undefined) throw new UnknownCommand(name);
      return { name: previous.name, input };
    },
  };
}
