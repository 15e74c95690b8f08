import { execFile } from "node:child_process";
import { promisify } from "node:util";

const RUN_MS_MAX = 1_200_000;
const PRINTED_MAX = 64 * 1024 * 1024;

export interface Output {
  readonly stdout: string;
  readonly stderr: string;
}

const interruption = new AbortController();

/** Ends all programs that run. */
export function interrupt(): void {
  interruption.abort();
}

/** Runs a program to its end. @throws if it fails or never ends; the message has all that it printed */
export async function run(
  cwd: string,
  command: string,
  args: readonly string[],
  env: NodeJS.ProcessEnv = {},
): Promise<Output> {
  const options = {
    cwd,
    env: { ...ownEnvironment(), ...env },
    timeout: RUN_MS_MAX,
    maxBuffer: PRINTED_MAX,
    shell: process.platform === "win32",
    signal: interruption.signal,
  };
  try {
    return await promisify(execFile)(command, args, options);
  } catch (error) {
    const { code, signal, stdout, stderr } = error as Output & { code: unknown; signal: unknown };
    throw new Error(`${[command, ...args].join(" ")} ended with ${signal ?? code}\n${stdout}${stderr}`);
  }
}

/** The environment without what `npm run` and this repository's scripts set for their own programs. */
function ownEnvironment(): NodeJS.ProcessEnv {
  const own = /^(npm_(lifecycle|package|command|execpath|config_loglevel|config_user_agent)|TSX_|NODE_TEST|MOSAIK_)/;
  return Object.fromEntries(Object.entries(process.env).filter(([name]) => !own.test(name)));
}
