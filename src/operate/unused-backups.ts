import type { ProblemReporter, Scope } from "../env/index.ts";
import type { GroupRegistry, PendingRestores } from "../groups/index.ts";

/** An application joins its groups within this time after its node has started. */
const CHECK_EVERY_MS = 10_000;

/**
 * Reports each backup whose group this node has not joined, because that group starts empty on the nodes that do join
 * it. Resolves once there is none: `mosaik restore --all` adds backups only while the node is stopped.
 */
export async function reportUnusedBackups(
  scope: Scope,
  backups: PendingRestores,
  groups: Pick<GroupRegistry, "members">,
  problems: ProblemReporter,
): Promise<void> {
  let reported: readonly string[] = [];
  do {
    await scope.sleep(CHECK_EVERY_MS);
    const unused = await backups.listExcept(groups.members.map(({ name }) => name));
    const names = unused.map(({ group }) => group);
    for (const group of reported) if (!names.includes(group)) problems.end("backup-unused", group);
    for (const { group, path } of unused) {
      const text = `the backup of group \`${group}\` was not restored, because this node has not joined that group`;
      problems.begin("backup-unused", group, `${text}: restore it on a node that votes there, and delete ${path}`);
    }
    reported = names;
  } while (reported.length > 0);
}
