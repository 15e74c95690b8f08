import { CliFailure, EXIT } from "../terminal/index.ts";

/** A command stops retrying a little before its deadline. */
const WAITED_SHARE_MIN = 0.8;
/** These can have any exit code. */
const TIMEOUTS: ReadonlySet<string> = new Set(["timeout", "silent"]);
/** A node has answered, so a longer wait would change nothing. */
const DENIALS: ReadonlySet<string> = new Set(["secret", "refused", "not-admitted", "not-allowed"]);

/**
 * Names `--timeout` in the failure of a command that has run out of time. The library has no single code for that, but
 * names what it was waiting for, such as `group-offline`. So this goes by the time that the command has taken.
 *
 * @param waitedShare - that time, as a share of the timeout
 */
export function withTimeoutAdvice(failure: CliFailure, waitedShare: number): CliFailure {
  const { exitCode, code, message, fields } = failure;
  const isUnanswered = exitCode === EXIT.unreachable || exitCode === EXIT.unknown || TIMEOUTS.has(code);
  if (!isUnanswered || DENIALS.has(code) || waitedShare < WAITED_SHARE_MIN || message.includes("--timeout"))
    return failure;
  return new CliFailure(
    exitCode,
    code,
    `${message.replace(/\.$/, "")}. \`--timeout\` sets how long this command waits`,
    fields,
  );
}
