import type { Support } from "../log/version-agreement.ts";
import { isQueueName } from "../machine/emits-option.ts";

/**
 * The rules for a group of classes, whose members may or may not list their `commands`. A member without a list counts
 * as having every command. A group that formed without lists agrees on no names at first, so that the deploy which
 * adds a list can be rolled back.
 */
export class ClassLists {
  readonly #own: Support;
  readonly #nowUs: () => number;
  /** Since when this leader has seen only members with a list. */
  #listedSinceUs: number | undefined;

  constructor(own: Support, nowUs: () => number) {
    this.#own = own;
    this.#nowUs = nowUs;
  }

  /** What a member can apply, out of this build's commands and the agreed ones. */
  complete(member: Support, agreed: Support | undefined): Support {
    if (member.isListed === true) return member;
    const names = [...namesIn(this.#own), ...namesIn(agreed ?? member)];
    return { ...member, commands: [...new Set([...member.commands, ...names])].sort() };
  }

  /** The commands that need no agreement, because the group does not agree on names yet. */
  exemptFrom(agreed: Support): readonly string[] {
    return agreed.isListed === true ? [] : namesIn(this.#own);
  }

  /**
   * True if the group must start to agree on names. Two lists that differ show that a deploy is adding a command.
   *
   * @param delayMs - the time for rolling back the deploy that added the list
   */
  isAgreementDue(agreed: Support | undefined, members: readonly Support[], delayMs: number): boolean {
    if (agreed?.isListed === true) return false;
    const lists = members.filter(({ isListed }) => isListed === true).map((member) => namesIn(member).join("\0"));
    if (new Set(lists).size > 1) return true;
    this.#listedSinceUs = lists.length === members.length ? (this.#listedSinceUs ?? this.#nowUs()) : undefined;
    if (this.#listedSinceUs === undefined) return false;
    return agreed === undefined || this.#nowUs() - this.#listedSinceUs >= delayMs * 1_000;
  }
}

function namesIn({ commands }: Support): readonly string[] {
  return commands.filter((name) => !isQueueName(name));
}
