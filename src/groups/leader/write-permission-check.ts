import type { PeerVerdict } from "../../discovery/index.ts";
import type { PeerId } from "../../identity/index.ts";
import type { MemberId } from "../../raft/index.ts";
import type { MemberContext } from "../context/member-context.ts";
import { type NumberedBatch, readCommands } from "../log/batch-codec.ts";
import { peerOf } from "../log/member-id.ts";
import type { MemberFrame } from "../peers/frames.ts";
import type { LeaderDuties } from "./leader-duties.ts";

/**
 * What the leader does with a write request.
 *
 * - `allowed`: it accepts the request.
 * - `undecided`: it drops the request, which the author repeats within a second.
 * - A frame: it rejects the request, and sends that frame to the author.
 */
export type AuthorVerdict = "allowed" | "undecided" | Extract<MemberFrame, { type: "write-refused" }>;

type Context = Pick<MemberContext, "roles" | "runtime" | "compatibility">;
type Duties = Pick<LeaderDuties, "isServing" | "endSessionsOf">;

/**
 * Checks the leader's `require` rule for each peer that opens a session or sends commands, before anything enters the
 * log. An earlier leader may have appended a command that this one rejects, so a rejection ends the author's session.
 * The author then sees in its own log which commands were applied before the session ended, and fails only the rest.
 */
export class WritePermissionCheck {
  readonly #context: Context;
  readonly #duties: Duties;
  readonly #voters: () => readonly MemberId[];

  constructor(context: Context, duties: Duties, voters: () => readonly MemberId[]) {
    this.#context = context;
    this.#duties = duties;
    this.#voters = voters;
  }

  /** @param batches - empty when opening a session */
  authorize(author: PeerId, batches: readonly NumberedBatch[] = []): AuthorVerdict {
    const verdict = this.#context.roles.verdictOf("write", author);
    if (verdict.type === "admitted" || this.#isMaintenance(author, batches)) return "allowed";
    if (verdict.type === "undecided" || !this.#duties.isServing) return "undecided";
    this.#duties.endSessionsOf(author);
    return { type: "write-refused", reason: verdict.reason };
  }

  /** Whether a peer may remove a voter or transfer leadership. */
  managementVerdict(peer: PeerId): PeerVerdict {
    return this.#context.roles.managementVerdict(peer, this.#isVoter(peer));
  }

  #isMaintenance(author: PeerId, batches: readonly NumberedBatch[]): boolean {
    const { runtime, compatibility } = this.#context;
    const { isUpkeep } = runtime;
    if (isUpkeep === undefined || !this.#isVoter(author)) return false;
    try {
      return batches.every((batch) =>
        readCommands(batch, runtime.readCommand, compatibility.logForm).every(
          ({ value, timer }) => timer !== undefined || isUpkeep(value),
        ),
      );
    } catch {
      // A command that this state machine cannot decode may be a write from a later version.
      return false;
    }
  }

  #isVoter(peer: PeerId): boolean {
    return this.#voters().some((voter) => peerOf(voter) === peer);
  }
}
