import type { PendingRestore, PendingRestores } from "../../../src/groups/index.ts";

/** A folder with at most one backup, which outlives the process of its node. */
export class Folder implements PendingRestores {
  bytes: Uint8Array | undefined;
  aside: Uint8Array | undefined;
  /** Called before the backup is removed. */
  onRemove = async (): Promise<void> => {};
  /** Called before the bytes are read. */
  onRead = async (): Promise<void> => {};

  async listExcept(groups: readonly string[]): ReturnType<PendingRestores["listExcept"]> {
    const isListed = this.bytes !== undefined && !groups.includes("counter");
    return isListed ? [{ group: "counter", path: "/data/restore/counter" }] : [];
  }

  async find(): Promise<PendingRestore | undefined> {
    const { bytes } = this;
    if (bytes === undefined) return undefined;
    return {
      path: "/data/restore/counter",
      version: Buffer.from(bytes).toString("hex"),
      read: () => this.#read(bytes),
      remove: async () => {
        await this.onRemove();
        this.bytes = undefined;
      },
      setAside: async () => {
        this.aside = bytes;
        this.bytes = undefined;
        return "/data/restore/counter.refused";
      },
    };
  }

  async *#read(bytes: Uint8Array): AsyncGenerator<Uint8Array> {
    await this.onRead();
    yield bytes;
  }
}
