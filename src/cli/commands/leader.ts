import type { Network } from "../../index.ts";
import { wrongUsage } from "../../terminal/index.ts";
import { type CliCall, defineCommand } from "../cli-command.ts";
import { exitCodeOf, runGuarded } from "../guarded-program.ts";
import { asPeer } from "../join-network.ts";
import type { ProgramEnd } from "../process-guard.ts";
import { durationMs, LISTEN_OPTIONS } from "../settings.ts";

const EXPECT_MAX = 5;
const GRACE_MS = 300;
/**
 * The minimum time that a suspended leader keeps its leadership: an election takes at least a second, and the new
 * leader waits another second for the previous lease to expire.
 */
const LEFT_MS = 1_500;

export const leader = defineCommand({
  name: "leader",
  parameters: "GROUP -- COMMAND",
  summary: "runs a command on one node at a time",
  details: `
Start it on several nodes with the same GROUP: one runs the command, and another
takes over if that node fails. GROUP is independent of your service's groups.
The command gets SIGTERM if its node loses leadership, and SIGKILL after --grace.
When the command exits, this node exits with the same code.
MOSAIK_TERM increases with each leader: use it as a fencing token.`,
  example: "mosaik leader reports --expect 1 -- sh -c 'echo term $MOSAIK_TERM'",
  usesNetwork: true,
  options: {
    expect: { type: "string", value: "3", help: "nodes to form the group (default: MOSAIK_EXPECT)" },
    grace: { type: "string", value: "300ms", help: "time allowed to exit; same on all nodes" },
    ...LISTEN_OPTIONS,
  },
  async run(call) {
    const expect = call.settings.expect(EXPECT_MAX);
    if (expect === undefined) throw wrongUsage("pass the number of nodes that form the group, such as `--expect 3`");
    const graceMs = durationMs("grace", call.values.grace) ?? GRACE_MS;
    const { listen, relay } = call.settings;
    return asPeer(call, { listen, relay, needsPeers: false }, async (network) => {
      const { term, end } = await lead(network, { expect }, graceMs, call);
      const exitCode = exitCodeOf(end);
      if (call.output.isJson) call.output.print({ exitCode, term }, "");
      return exitCode;
    });
  },
});

/** Runs the program whenever this node is the leader, until the program exits. */
async function lead(
  network: Network,
  options: { readonly expect: number },
  graceMs: number,
  call: CliCall,
): Promise<{ readonly term: number; readonly end: ProgramEnd }> {
  // The prefix avoids collisions with the service's groups.
  const group = network.groups.join(`leader:${call.arguments[0]}`, options);
  const done = new AbortController();
  let result: { readonly term: number; readonly end: ProgramEnd } | undefined;
  const work = async ({ term, signal }: { readonly term: number; readonly signal: AbortSignal }): Promise<void> => {
    while (!signal.aborted) {
      const end = await runGuarded(call, {
        // The previous leader's command may take this long to exit.
        startAfterMs: graceMs,
        lost: signal,
        killAfterMs: graceMs * KILL_PART,
        leftMs: () => (signal.aborted ? 0 : LEFT_MS),
        variables: { MOSAIK_TERM: String(term) },
      });
      if (end.isCutShort) call.output.note("mosaik: this node lost leadership, so the command was stopped");
      if (!end.isCutShort || end.wasAskedToStop) {
        result = { term, end };
        done.abort();
      }
    }
  };
  await group.whileLeader(work, { signal: AbortSignal.any([call.signals.asked, done.signal]) }).catch((error) => {
    if (result === undefined) throw error;
  });
  if (result === undefined) throw (await group.closed) ?? new Error("the group is closed");
  return result;
}

/** Kills the command before the next leader's grace period is over. */
const KILL_PART = 0.8;
