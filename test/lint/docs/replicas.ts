import { readPages } from "./pages.ts";

/** An example of which readers run several copies. */
export interface Replicated {
  /** The page and the line. */
  readonly place: string;
  readonly program: string;
}

/** The examples that look for peers. Those that start with a file name are left out, because they run with their page's own commands. */
export function replicatedExamples(): readonly Replicated[] {
  return [...readPages()].flatMap(([page, text]) =>
    [...text.matchAll(/^```(?:ts|js|typescript)\n(.*?)^```$/gms)]
      .map(({ 1: program = "", index }) => ({ place: `${page}:${text.slice(0, index).split("\n").length}`, program }))
      .filter(({ program }) =>
        /await Network\.fromEnv\(|await Network\.create\(.*(bootstrap|expect: [2-9])/s.test(program),
      )
      .filter(({ program }) => !/^\/\/ \S+\.m[jt]s\n/.test(program)),
  );
}
