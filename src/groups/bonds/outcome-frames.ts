import type { Index, Term } from "../../raft/index.ts";
import type { IncarnationId } from "../../storage/index.ts";
import type { ByteReader, ByteWriter } from "../../wire/index.ts";
import { type CommandPlace, readPlaces, writePlaces } from "../entries/index.ts";
import { errorSummary, readError, writeError } from "./error-codec.ts";

/** Maximum errors per frame. Each may be several kilobytes long. */
export const THROWN_MAX = 64;

/** A command that threw, with its error, for the peer that called it. */
export interface ThrownCommand extends CommandPlace {
  readonly cause: unknown;
}

/** Frames for agreeing on which commands failed. Version 0.1.0 members skip them. */
export type OutcomeFrame =
  /** Lists commands that threw on the sender or another member. A receiver that has not applied them yet skips them. */
  | {
      readonly type: "failures";
      readonly incarnation: IncarnationId;
      /** The leader of this term applied the commands before any other member could, so they have no effect anywhere. 0 if that is not known. */
      readonly certainIn: Term;
      readonly failed: readonly CommandPlace[];
      /** The errors of some commands that the receiver called. */
      readonly thrown: readonly ThrownCommand[];
    }
  /** Asks whether commands that threw at the sender took effect at the receiver. One `outcomes` frame answers it. */
  | {
      readonly type: "outcomes-ask";
      readonly incarnation: IncarnationId;
      readonly request: number;
      /**
       * The term that the sender leads, in which case a receiver that has not applied the commands yet skips them. 0 if the sender is not the leader, in which
       * case no receiver has to comply.
       */
      readonly leadsIn: Term;
      readonly failed: readonly CommandPlace[];
    }
  /** Answers `outcomes-ask`. Of the commands in question, these took effect at the sender. The others never will. */
  | {
      readonly type: "outcomes";
      readonly incarnation: IncarnationId;
      readonly request: number;
      readonly applied: readonly CommandPlace[];
    }
  /** Asks the receiver to take a snapshot of this index or a later one, if its newest one is older. */
  | { readonly type: "snapshot-wanted"; readonly incarnation: IncarnationId; readonly index: Index };

/** The frames' numbers on the wire, which never change. */
export const OUTCOME_FRAMES: Readonly<Record<OutcomeFrame["type"], number>> = {
  "outcomes-ask": 49,
  outcomes: 50,
  "snapshot-wanted": 51,
  failures: 52,
};

export function writeOutcomeFrame(writer: ByteWriter, frame: OutcomeFrame): void {
  writer.id(frame.incarnation);
  switch (frame.type) {
    case "failures":
      writer.varint(frame.certainIn);
      writePlaces(writer, frame.failed);
      writeThrownCommands(writer, frame.thrown);
      break;
    case "outcomes-ask":
      writer.varint(frame.request).varint(frame.leadsIn);
      writePlaces(writer, frame.failed);
      break;
    case "outcomes":
      writer.varint(frame.request);
      writePlaces(writer, frame.applied);
      break;
    case "snapshot-wanted":
      writer.varint(frame.index);
      break;
  }
}

/** Returns undefined for a frame of another family. Later versions may append fields. @throws DecodeError */
export function readOutcomeFrame(kind: number, reader: ByteReader): OutcomeFrame | undefined {
  switch (kind) {
    case OUTCOME_FRAMES.failures:
      return {
        type: "failures",
        incarnation: reader.id() as IncarnationId,
        certainIn: reader.varint(),
        failed: readPlaces(reader),
        thrown: readThrownCommands(reader),
      };
    case OUTCOME_FRAMES["outcomes-ask"]:
      return {
        type: "outcomes-ask",
        incarnation: reader.id() as IncarnationId,
        request: reader.varint(),
        leadsIn: reader.varint(),
        failed: readPlaces(reader),
      };
    case OUTCOME_FRAMES.outcomes:
      return {
        type: "outcomes",
        incarnation: reader.id() as IncarnationId,
        request: reader.varint(),
        applied: readPlaces(reader),
      };
    case OUTCOME_FRAMES["snapshot-wanted"]:
      return { type: "snapshot-wanted", incarnation: reader.id() as IncarnationId, index: reader.varint() };
    default:
      return undefined;
  }
}

/** Appends the commands. An error equal to the previous one is not resent, because a client may repeat a bad request thousands of times. */
function writeThrownCommands(writer: ByteWriter, thrown: readonly ThrownCommand[]): void {
  writer.varint(thrown.length);
  let before: string | undefined;
  for (const { index, ordinal, cause } of thrown) {
    const summary = errorSummary(cause);
    writer
      .varint(index)
      .varint(ordinal)
      .bool(summary === before);
    if (summary !== before) writeError(writer, cause);
    before = summary;
  }
}

function readThrownCommands(reader: ByteReader): ThrownCommand[] {
  const thrown: ThrownCommand[] = [];
  for (let count = reader.count(THROWN_MAX, 3); count > 0; count--) {
    const place = { index: reader.varint(), ordinal: reader.varint() };
    const isSame = reader.bool();
    const cause = isSame ? thrown.at(-1)?.cause : readError(reader);
    thrown.push({ ...place, cause });
  }
  return thrown;
}
