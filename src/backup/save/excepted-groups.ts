import { idOfName, UniqueId } from "../../identity/index.ts";
import type { Output } from "../../terminal/index.ts";

export interface KnownGroups {
  readonly network: string;
  /** A report has the id of a group, whose name may be hidden, and a listing has its name. */
  readonly groups: readonly { readonly id?: string; readonly name?: string | undefined }[];
  readonly unjoinedStores?: readonly string[] | undefined;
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

  /** Warns of unknown names, the first time that `list` finds any open group. */
  async checkOnce(list: () => Promise<KnownGroups>): Promise<void> {
    if (this.#isChecked || this.names.length === 0) return;
    const { network, groups, unjoinedStores = [] } = await list();
    if (groups.length === 0) return;
    this.#isChecked = true;
    const idOf = (name: string): string => idOfName(UniqueId.from(network), name);
    const known = new Set([...groups.map(({ id, name = "" }) => id ?? idOf(name)), ...unjoinedStores]);
    for (const name of this.names.filter((one) => !known.has(idOf(one))))
      this.#output.note(`mosaik: \`--except\` names \`${name}\`, but the node has no such group: check its spelling`);
  }
}
