import { mosaikError } from "../../env/index.ts";
import type { Access } from "../member/access-types.ts";
import type { NewJob } from "../state/queue/index.ts";

/** Whether this job has an option that version 5 lacks. */
export function needsVersion6({ job }: NewJob): boolean {
  return job.extras?.runAfterFailure === true;
}

/**
 * A member that is not ready does not know the version yet, so the request must be built again (`readsReplica`).
 *
 * @throws `command-unsupported`
 */
export function checkVersion6({ isReady, queues }: Access): void {
  if (!isReady || queues.options.version() >= 6) return;
  const text = `a job's \`runAfterFailure\` needs version 6 of the group, which has version ${queues.options.version()} until ten minutes after its last member is upgraded: pass the option to \`work\` instead`;
  throw mosaikError("command-unsupported", text, {
    outcome: "not-applied",
    details: { members: [] },
    hidden: { rejected: [] },
  });
}
