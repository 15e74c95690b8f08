import { LIMITS } from "../env/index.ts";
import type { Secret } from "../identity/index.ts";
import type { CliCall } from "./cli-command.ts";

/**
 * Reads the group secrets that `status` and `ui` prove. An unusable one only leaves its group hidden, because a health
 * check often inherits the service's variables without the right to read its files.
 */
export async function readGroupSecrets({
  settings,
  output,
}: Pick<CliCall, "settings" | "output">): Promise<readonly Secret[]> {
  const { secretsOf } = await import("../identity/index.ts");
  try {
    const secrets = secretsOf(settings.readGroupSecrets());
    const max = LIMITS.inspectorGroupSecretsMax;
    if (secrets.length > max)
      output.note(`mosaik: only the first ${max} group secrets are used, got ${secrets.length}`);
    return secrets.slice(0, max);
  } catch (error) {
    if (!(error instanceof Error)) throw error;
    output.note(
      `mosaik: groups that have a secret stay hidden, because the group secret is unusable: ${error.message}`,
    );
    return [];
  }
}
