import { idOfName, UniqueId } from "../../identity/index.ts";
import type { Output } from "../../terminal/index.ts";

export interface KnownGroups {
  readonly network: string;
  /** A report has the id of a group, whose name may be hidden, and a listing has its name. */
  readonly groups: readonly { readonly id?: string; readonly name?: string | undefined }[];
  readonly unjoinedStores?: readonly string[] | undefined;
}

/** Whether `--except` matches the name of a group. In a pattern, `*` stands for any text. */
export function isExcepted(except: readonly string[] | undefined, name: string): boolean {
  return (except ?? []).some((pattern) => {
    const parts = pattern.split("*").map((part) => part.replace(/[$()+.?[\\\]^{|}]/g, "\\$&"));
    return new RegExp(`^${parts.join(".*")}$`, "s").test(name);
  });
}

/** Like `isExcepted`. If only a group's id is known, only its exact name matches. */
export function exceptFilterOf(
  network: string,
  except: readonly string[],
): (group: { readonly id: string; readonly name?: string | undefined }) => boolean {
  const ids = new Set<string>(except.map((name) => idOfName(UniqueId.from(network), name)));
  return ({ id, name }) => ids.has(id) || (name !== undefined && isExcepted(except, name));
}

/** The groups that `--except` names. An unknown one is only a warning, because the service may join it later. */
export class ExceptedGroups {
  readonly names: readonly string[];
  readonly #output: Pick<Output, "note">;
  #isChecked = false;

  constructor(names: readonly string[], output: Pick<Output, "note">) {
    this.names = [...new Set(names)];
    this.#output = output;
  }

  /** Warns of unknown names, but not patterns, the first time that `list` finds any open group. */
  async checkOnce(list: () => Promise<KnownGroups>): Promise<void> {
    if (this.#isChecked || this.names.length === 0) return;
    const { network, groups, unjoinedStores = [] } = await list();
    if (groups.length === 0) return;
    this.#isChecked = true;
    const idOf = (name: string): string => idOfName(UniqueId.from(network), name);
    const known = new Set([...groups.map(({ id, name = "" }) => id ?? idOf(name)), ...unjoinedStores]);
    for (const name of this.names.filter((one) => !one.includes("*") && !known.has(idOf(one))))
      this.#output.note(`mosaik: \`--except\` names \`${name}\`, but the node has no such group: check its spelling`);
  }
}
