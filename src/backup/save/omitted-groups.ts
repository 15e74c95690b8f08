import { unjoinedStoresText } from "../../groups/index.ts";
import { idOfName, UniqueId } from "../../identity/index.ts";
import type { BackupListing } from "../../operate/index.ts";
import { EXIT, type Output } from "../../terminal/index.ts";
import { isExcepted } from "./excepted-groups.ts";
import type { BackupSource } from "./source.ts";

/**
 * Tracks the groups that a backup lacks because they are closed. It warns of those that the node has on disk, which a
 * continuous backup repeats only if the node has a further one.
 */
export class OmittedGroups {
  readonly #except: readonly string[];
  readonly #output: Pick<Output, "note">;
  #known: ReadonlySet<string> = new Set();
  /** The names of all groups that the node had open during this round. */
  #listed = new Set<string>();
  #unjoined: readonly string[] = [];

  constructor(except: readonly string[], output: Pick<Output, "note">) {
    this.#except = except;
    this.#output = output;
  }

  /** Returns a source that checks each of its listings. */
  watch(source: BackupSource): BackupSource {
    this.#listed = new Set(source.closedGroups);
    const list = async (): Promise<BackupListing> => {
      const listing = await source.list();
      this.#check(listing);
      return listing;
    };
    return { ...source, list };
  }

  /** The exit code of a single backup, which has saved these groups. */
  exitCode(saved: readonly { readonly name: string }[]): number {
    const lacking = new Set([...this.#listed].filter((name) => !isExcepted(this.#except, name)));
    for (const { name } of saved) lacking.delete(name);
    if (lacking.size === 0 && this.#unjoined.length === 0) return EXIT.done;
    this.#output.note("mosaik: the backup is incomplete, because it lacks closed groups that `--except` does not name");
    return EXIT.no;
  }

  #check({ network, groups, unjoinedStores = [], unjoinedNames = [] }: BackupListing): void {
    const known = this.#known;
    this.#known = new Set(unjoinedStores);
    for (const { name } of groups) this.#listed.add(name);
    // A member that is still opening its store is in both lists.
    const names = [...this.#except, ...groups.map(({ name }) => name)];
    for (const name of unjoinedNames) if (isExcepted(this.#except, name)) names.push(name);
    const covered = new Set<string>(names.map((name) => idOfName(UniqueId.from(network), name)));
    const ids = unjoinedStores.filter((id) => !covered.has(id));
    this.#unjoined = ids;
    if (ids.every((id) => known.has(id))) return;
    this.#output.note(
      `mosaik: ${unjoinedStoresText(ids)}: join them, or if you do not need their data, discard them or name them in \`--except\``,
    );
  }
}
