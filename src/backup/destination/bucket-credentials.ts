// The credentials for a bucket, which are either fixed or printed by a program in Amazon's `credential_process` format.
import { runProgram } from "../../settings/index.ts";
import { CliFailure, EXIT } from "../../terminal/index.ts";

export const CREDENTIALS_PROGRAM = "MOSAIK_S3_CREDENTIALS_PROGRAM";
const RENEW_BEFORE_MS = 5 * 60_000;

export interface BucketCredentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string;
}

export interface CredentialSource {
  /** @throws `CliFailure`, or the signal's reason */
  get(signal: AbortSignal): Promise<BucketCredentials>;
  /** Called if the store has rejected a request, because credentials can be revoked before they expire. */
  invalidate?(): void;
}

type ExpiringCredentials = BucketCredentials & { readonly expiresMs: number };

export class ProgramCredentials implements CredentialSource {
  readonly #commandLine: readonly string[];
  readonly #nowMs: () => number;
  #current: ExpiringCredentials | undefined;
  #renewAtMs = 0;
  /** Concurrent requests share one run. */
  #renewal: Promise<BucketCredentials> | undefined;

  constructor(commandLine: readonly string[], nowMs: () => number = Date.now) {
    this.#commandLine = commandLine;
    this.#nowMs = nowMs;
  }

  async get(signal: AbortSignal): Promise<BucketCredentials> {
    if (this.#current !== undefined && this.#nowMs() < this.#renewAtMs) return this.#current;
    this.#renewal ??= this.#renew(signal).finally(() => {
      this.#renewal = undefined;
    });
    return this.#renewal;
  }

  invalidate(): void {
    this.#current = undefined;
  }

  /** If the program fails, the previous credentials stay in use until they expire. */
  async #renew(signal: AbortSignal): Promise<BucketCredentials> {
    try {
      const text = await runProgram(this.#commandLine, "run it manually to see why", signal);
      this.#current = parseCredentials(text, this.#nowMs());
    } catch (error) {
      signal.throwIfAborted();
      const message = `${CREDENTIALS_PROGRAM} did not provide credentials: ${(error as Error).message}`;
      if (this.#current === undefined || this.#current.expiresMs <= this.#nowMs())
        throw new CliFailure(EXIT.unreachable, "destination-failed", message);
    }
    const { expiresMs } = this.#current;
    this.#renewAtMs = expiresMs - Math.min(RENEW_BEFORE_MS, (expiresMs - this.#nowMs()) / 2);
    return this.#current;
  }
}

/** @throws an error that does not quote the text */
export function parseCredentials(text: string, nowMs: number): ExpiringCredentials {
  let fields: Readonly<Record<string, unknown>>;
  try {
    fields = Object(JSON.parse(text.trim()));
  } catch {
    throw new Error("its output is not JSON");
  }
  const read = (name: string): string => {
    const value = fields[name];
    if (typeof value === "string" && /^[ -~]+$/.test(value)) return value;
    throw new Error(`its output must have \`${name}\`, as one line of ASCII characters`);
  };
  if (fields["Version"] !== 1) throw new Error('its output must have `"Version": 1`');
  const expiresMs = fields["Expiration"] ? Date.parse(read("Expiration")) : Number.POSITIVE_INFINITY;
  if (Number.isNaN(expiresMs)) throw new Error("its `Expiration` must be a time, such as 2027-01-05T14:03:00Z");
  if (expiresMs <= nowMs) throw new Error("its `Expiration` has passed: check the program and this host's clock");
  const token = fields["SessionToken"] ? { sessionToken: read("SessionToken") } : {};
  return { accessKeyId: read("AccessKeyId"), secretAccessKey: read("SecretAccessKey"), ...token, expiresMs };
}
