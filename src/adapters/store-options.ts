import type { CollectionGroup } from "../collections/index.ts";
import { badOption, checkFields, type FieldNames, fieldsOf, MosaikError } from "../env/index.ts";

/** Options shared by the session, rate limit and Keyv stores. */
export type StoreOptions = {
  /** The name of the collection that the store uses. Stores with the same name share their entries. */
  readonly name?: string | undefined;
  /** How long a call waits for a quorum, in milliseconds. Default: the group's timeout, 10,000. */
  readonly timeoutMs?: number | undefined;
  /**
   * `strong`: a read sees every earlier write from any node, and fails without a quorum. `weak`: a read returns this
   * node's local copy immediately, even without a quorum.
   */
  readonly consistency?: "strong" | "weak" | undefined;
};

const FIELDS = fieldsOf<StoreOptions>()(["name", "timeoutMs", "consistency"]);

/**
 * @param more - names of further options
 * @throws `bad-option`
 */
export function checkStoreOptions<Options extends StoreOptions, const Names extends readonly string[]>(
  options: Options,
  more: FieldNames<Omit<Options, keyof StoreOptions>, Names>,
): void {
  checkFields(options as unknown, "options", [...FIELDS, ...more]);
  const { consistency } = options;
  if (consistency !== undefined && consistency !== "strong" && consistency !== "weak") {
    throw badOption("consistency", 'must be "strong" or "weak"');
  }
}

/** Reads from the group's collections. A weak read waits only until this node has a copy of them. */
export async function readFrom<T>(
  group: CollectionGroup,
  { consistency, timeoutMs }: StoreOptions,
  read: () => T,
): Promise<T> {
  if (consistency === "weak") {
    try {
      return read();
    } catch (error) {
      if (!MosaikError.is(error, "not-ready")) throw error;
    }
  }
  await group.sync({ timeoutMs });
  return read();
}

/** Reads this node's copy of the collections. Returns undefined if it has none yet. */
export function readIfReady<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (MosaikError.is(error, "not-ready")) return undefined;
    throw error;
  }
}
