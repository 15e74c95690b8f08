import { unjoinedStoresText } from "../../groups/index.ts";
import { idOfName, UniqueId } from "../../identity/index.ts";
import type { BackupListing } from "../../operate/index.ts";
import type { Output } from "../../terminal/index.ts";
import type { BackupSource } from "./source.ts";

/**
 * Warns of the groups that the node has on disk but has not joined. A continuous backup repeats that only if the node
 * has a further one.
 */
export class UnjoinedWarning {
  readonly #except: readonly string[];
  readonly #output: Pick<Output, "note">;
  #known: ReadonlySet<string> = new Set();

  constructor(except: readonly string[], output: Pick<Output, "note">) {
    this.#except = except;
    this.#output = output;
  }

  /** Returns a source that checks each of its listings. */
  watch(source: BackupSource): BackupSource {
    const list = async (): Promise<BackupListing> => {
      const listing = await source.list();
      this.#check(listing);
      return listing;
    };
    return { ...source, list };
  }

  #check({ network, groups, unjoinedStores = [] }: BackupListing): void {
    const known = this.#known;
    this.#known = new Set(unjoinedStores);
    if (unjoinedStores.every((id) => known.has(id))) return;
    // A member that is still opening its store is in both lists.
    const names = [...this.#except, ...groups.map(({ name }) => name)];
    const covered = new Set<string>(names.map((name) => idOfName(UniqueId.from(network), name)));
    const ids = unjoinedStores.filter((id) => !covered.has(id));
    if (ids.every((id) => known.has(id))) return;
    this.#output.note(
      `mosaik: ${unjoinedStoresText(ids)}: join them, or if you do not need their data, discard them or name them in \`--except\``,
    );
  }
}
