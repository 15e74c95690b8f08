// Recognizes the texts that a deployment passes in place of a secret by mistake.

const PLACEHOLDER = /^(\$\{.*\}|\$\(.*\)|\{\{.*\}\}|<[\w -]+>|\$(env:)?[A-Z_]+|\$[a-z_]+|%[A-Z_]+%)$/;
const SYSTEM_FOLDER = "/(run|etc|var|mnt|opt|srv|tmp|usr|app|data|home|root|vault|config|secrets|Users)/";
const PATH = new RegExp(
  String.raw`^(/[a-z\d_.-]+){2,}$|^[.~]\.?[/\\][\w./\\-]+$|^${SYSTEM_FOLDER}|^[A-Z]:[/\\][\w ./\\-]+$`,
);

/** A random text can have the shape of a placeholder or a path, but does not also contain these words or names. */
const WRITTEN_BY_HAND = [
  /secret|mosaik|credential|password|token|[_.-]key\b/i,
  /^(\$[{(]|\{\{ ?)[A-Z]{2,}(_[A-Z]{2,})+ ?[})]+$/,
  /^\$\(cat |^\$?\{\{ [\w.]+ \}\}$/,
  new RegExp(String.raw`^${SYSTEM_FOLDER}[a-z\d_./-]+$`),
];

const ROTATION = "rotate it: list it together with the output of `mosaik secret`";

/** Returns what a text without quotes resembles, as the predicate of a sentence. Rarely, a random text does too. */
export function resemblanceOf(text: string): string | undefined {
  if (PLACEHOLDER.test(text))
    return "looks like a placeholder that was not expanded, so it is easy to guess; pass the value";
  return PATH.test(text) ? "looks like a path, so it is easy to guess; pass the file's content" : undefined;
}

/**
 * Returns why these secrets or tokens must be rejected, as the predicate of a sentence. A placeholder or a path passes
 * next to a real value, because a rotation has to list both.
 *
 * @param rotation - how to replace a value that is in use
 */
export function problemWithStandIns(texts: readonly string[], rotation = ROTATION): string | undefined {
  const problems = texts.map((text) =>
    WRITTEN_BY_HAND.some((pattern) => pattern.test(text)) ? resemblanceOf(text) : undefined,
  );
  if (problems.length === 0 || problems.includes(undefined)) return undefined;
  return `${problems[0]}. If it is already in use, ${rotation}`;
}
