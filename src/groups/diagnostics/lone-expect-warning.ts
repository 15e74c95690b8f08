import type { MemberOptions } from "../context/member-context.ts";
import { formsAloneText } from "../formation/group-formation.ts";

type Context = Pick<MemberOptions, "logger" | "directory" | "mayFormByMistake"> & { readonly group: string };

/**
 * Warns a member that has its group if its settings could not form that group again, as after all members in memory
 * have restarted. This is not a `Problem`, for the same reason as `TwoVoterWarning`.
 */
export class LoneExpectWarning {
  readonly #context: Context;
  #isLogged = false;

  constructor(context: Context) {
    this.#context = context;
  }

  /** Called once a second, because a name in `bootstrap` can gain addresses at any time. */
  check(): void {
    const { logger, directory, mayFormByMistake, group } = this.#context;
    if (this.#isLogged || mayFormByMistake !== true) return;
    const nodes = directory.bootstrapNodeCount;
    if (nodes <= 1) return;
    this.#isLogged = true;
    const risk = `this node could not form group \`${group}\` again if all members lost it, as in a full restart in memory`;
    logger.warn({ group }, `${risk}, because \`expect\` is 1, ${formsAloneText(nodes)}`);
  }
}
