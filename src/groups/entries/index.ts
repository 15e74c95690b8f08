/**
 * The entries of a group's log: their kinds, the command batches in them, and the versions that members agree on. This folder only encodes and decodes, and
 * keeps no state.
 * A command passes through these forms:
 *
 * | Form | Created by | Content |
 * |---|---|---|
 * | `Submission` | `ClientCalls` | The commands of one call, encoded as one `CommandBatch`, with its deadline |
 * | `ProposedBatch`, then `NumberedBatch` | `Proposer` | The batch with its number in the session, as it is sent |
 * | `CommandRun` | `LeaderAppender` | Consecutive batches of one session, with the group's time |
 * | `Draft` (a `Proposal` to Raft) | `LeaderAppender` | The encoded run, before it has an index |
 * | `Entry` | Raft | The draft with its index and term |
 */
export {
  bytesOf,
  type CommandBatch,
  type EncodedBatch,
  encodeBatch,
  type NumberedBatch,
  readBatch,
  readCommands,
  writeBatch,
} from "./batches.ts";
export {
  type CommandRun,
  decodeConfiguration,
  decodeGenesis,
  decodeRun,
  decodeSession,
  decodeSessionEnd,
  decodeVersion,
  ENTRY_COMMANDS,
  ENTRY_CONFIGURATION,
  ENTRY_GENESIS,
  ENTRY_OPEN,
  ENTRY_SESSION,
  ENTRY_SESSION_END,
  ENTRY_VERSION,
  encodeConfiguration,
  encodeGenesis,
  encodeOpen,
  encodeRun,
  encodeSession,
  encodeSessionEnd,
  encodeVersion,
  type Stamp,
  sessionOf,
  TIME_MS_MAX,
  timeOf,
  votersOf,
} from "./entries.ts";
export { EntryArena } from "./entry-arena.ts";
export { encodeIncarnation, START_MAX, startOf } from "./history-start.ts";
export { memberId, peerOf, storeOf } from "./member-id.ts";
export {
  appliedIn,
  COMPARISON,
  type CommandPlace,
  doubtsIn,
  encodeApplied,
  encodeDoubts,
  encodeFailures,
  encodeTermBase,
  failuresIn,
  isComparison,
  PLACES_MAX,
  readPlaces,
  termBaseIn,
  writePlaces,
} from "./no-op-records.ts";
export {
  type AgreementInput,
  type CommandSupport,
  canApply,
  decideVersion,
  isSameSupport,
  LOG_FORMAT,
  RELEASED_FORMAT,
  readSupport,
  type Support,
  valueFormOf,
  writeSupport,
} from "./versions.ts";
