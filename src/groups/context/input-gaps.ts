import { type MosaikError, mosaikError } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import { ByteReader } from "../../wire/index.ts";
import type { CommandBatch } from "../log/batch-codec.ts";
import type { Support } from "../log/version-agreement.ts";
import { hasField, type InputField } from "../machine/input-fields.ts";
import type { DecodedCommand, MachineRuntime } from "../machine/runtime.ts";
import { UNSUPPORTED_MEMBERS_MAX } from "../peers/frames.ts";

/** A field of a command's input that the sender's schema declares, and that these voters would ignore. */
export interface InputGap {
  readonly command: string;
  readonly field: InputField;
  readonly voters: readonly PeerId[];
}

/**
 * Compares the inputs of a sender with those of the voters. A voter with a different `version` lacks nothing, because
 * commands then branch on `context.version`. Neither does one that has stated no fields for a command.
 */
export function gapsBetween(
  { version, inputs = [] }: Support,
  voters: readonly { readonly peer: PeerId; readonly support: Support | undefined }[],
): readonly InputGap[] {
  const peers = voters.filter(({ support }) => support?.version === version);
  return inputs.flatMap(({ command, fields }) => {
    const stated = peers.flatMap(({ peer, support }) => {
      const theirs = support?.inputs?.find((input) => input.command === command);
      return theirs === undefined ? [] : { peer, names: new Set(theirs.fields.map(({ name }) => name)) };
    });
    return fields.flatMap((field) => {
      const lacking = stated.filter(({ names }) => !names.has(field.name)).slice(0, UNSUPPORTED_MEMBERS_MAX);
      return lacking.length === 0 ? [] : { command, field, voters: lacking.map(({ peer }) => peer) };
    });
  });
}

/** The first of these gaps whose field the command has. */
export function gapInCommand(gaps: readonly InputGap[], { name, input }: DecodedCommand): InputGap | undefined {
  return gaps.find(({ command, field }) => command === name && hasField(input, field));
}

/** Like `gapInCommand`. It decodes the commands, so that their schemas need not run again. */
export function gapInBatch(
  gaps: readonly InputGap[],
  { count, bytes, start }: CommandBatch,
  read: MachineRuntime["readCommand"],
): InputGap | undefined {
  const reader = new ByteReader(bytes);
  reader.seek(start).valueForm = 3;
  for (let left = count; left > 0; left--) {
    const gap = gapInCommand(gaps, read(reader, reader.varint()));
    if (gap !== undefined) return gap;
  }
  return undefined;
}

export function unsupportedField(rejected: readonly unknown[], { command, field, voters }: InputGap): MosaikError {
  const subject = `field \`${field.name}\` of command \`${command}\``;
  const text = `${subject} is not supported by ${voters.length} of the group's voters: retry once all of them run a build whose schema has it`;
  return mosaikError("command-unsupported", text, {
    outcome: "not-applied",
    details: { members: voters },
    hidden: { rejected },
  });
}
