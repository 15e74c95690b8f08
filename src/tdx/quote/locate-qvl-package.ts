import { createRequire } from "node:module";
import { wrongCall } from "../../env/index.ts";

const NAME = "@phala/dcap-qvl";
/** Older versions do not check revocations. */
const OLDEST = [0, 7, 4] as const;
const FIX = `run \`npm install ${NAME}@latest\``;

/**
 * Returns the path of dcap-qvl without loading it.
 *
 * @param importers - the files to resolve it from. In a bundle this module may have no usable URL, so the main script
 * comes second
 * @throws `bad-option`
 */
export function locateQvl(importers: readonly (string | undefined)[] = [import.meta.url, process.argv[1]]): string {
  const found = importers.map(installedFor).find((one) => one !== undefined);
  if (found === undefined) throw wrongCall(NAME, `verifying TDX quotes needs the package ${NAME}; ${FIX}`);
  const numbers = found.version.split(".").map((part) => Number.parseInt(part, 10));
  const difference = OLDEST.map((oldest, index) => (numbers[index] ?? 0) - oldest).find((one) => one !== 0) ?? 0;
  if (difference >= 0) return found.path;
  throw wrongCall(
    NAME,
    `verifying TDX quotes needs ${NAME} ${OLDEST.join(".")} or newer, found ${found.version}; ${FIX}`,
  );
}

function installedFor(importer: string | undefined): { readonly path: string; readonly version: string } | undefined {
  try {
    // Bundlers rewrite a direct call of `createRequire`.
    const load: NodeJS.Require = Reflect.apply(createRequire, undefined, [importer]);
    return { path: load.resolve(NAME), version: `${load(`${NAME}/package.json`).version}` };
  } catch {
    return undefined;
  }
}
