import type { Output } from "../../terminal/index.ts";

/** The groups that `--except` names. An unknown one is only a warning, because the service may join it later. */
export class ExceptedGroups {
  readonly names: readonly string[];
  readonly #output: Pick<Output, "note">;
  #isChecked = false;

  constructor(names: readonly string[], output: Pick<Output, "note">) {
    this.names = [...new Set(names)];
    this.#output = output;
  }

  /**
   * Warns of unknown names, the first time that `listJoined` finds any group.
   *
   * @param keyOf - converts a name to the form in that list
   */
  async checkOnce(
    listJoined: () => Promise<readonly string[]>,
    keyOf: (name: string) => string = (name) => name,
  ): Promise<void> {
    if (this.#isChecked || this.names.length === 0) return;
    const joined = await listJoined();
    if (joined.length === 0) return;
    this.#isChecked = true;
    for (const name of this.names.filter((one) => !joined.includes(keyOf(one))))
      this.#output.note(`mosaik: \`--except\` names \`${name}\`, but the node has no such group: check its spelling`);
  }
}
