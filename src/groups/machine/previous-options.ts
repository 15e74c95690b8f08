import { badOption, checkName, kindOf } from "../../env/index.ts";
import { type Codec, checkCodec, type InlineCodec, inlineCodec, inlineMessagePack } from "../../wire/index.ts";

/**
 * The options with which a state machine takes over the logs, snapshots and backups that have a different name or
 * codec.
 */
export interface PreviousOptions<Command> {
  /**
   * The names that this state machine had before. A group rejects a log, snapshot or backup that was recorded under any
   * other name. A group with one of these names takes the new one when it starts.
   */
  readonly previousNames?: readonly string[] | undefined;
  /**
   * The codecs that this state machine had before, oldest first, with `"default"` for the built-in one. They decode the
   * commands that they wrote, so keep them while the log or a backup that you may restore is from before the change.
   */
  readonly previousCodecs?: readonly (Codec<Command> | "default")[] | undefined;
}

export interface Previous {
  readonly names: readonly string[];
  /** Oldest first. They decode to what `execute` takes. */
  readonly codecs: readonly InlineCodec<unknown>[];
}

/**
 * @param codecName - the name of the current codec
 * @throws `bad-option`
 */
export function checkPrevious<Command>(options: PreviousOptions<Command>, codecName: string): Previous {
  const names = listOf("previousNames", options.previousNames);
  for (const [at, name] of names.entries()) checkName(`previousNames[${at}]`, name);
  const taken = new Set([codecName]);
  const codecs = listOf("previousCodecs", options.previousCodecs).map((given, at) => {
    const option = `previousCodecs[${at}]`;
    if (given !== "default") checkCodec(option, given as Codec<unknown>);
    const codec = given === "default" ? inlineMessagePack : inlineCodec(given as Codec<unknown>);
    if (taken.has(codec.name))
      throw badOption(option, `must differ in name from the current codec and the other ones, got \`${codec.name}\``);
    taken.add(codec.name);
    return codec;
  });
  return { names, codecs };
}

function listOf<T>(option: string, list: readonly T[] = []): readonly T[] {
  if (Array.isArray(list)) return [...list];
  throw badOption(option, `must be an array, got ${kindOf(list)}`);
}
