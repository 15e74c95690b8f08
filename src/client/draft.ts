import { badOption, wrongCall } from "../env/index.ts";
import type { ClientConnection } from "./connection.ts";
import { overlaps, targetOf, type WriteTarget } from "./key-order.ts";
import { encodeWrite, isAmbiguous, lacksPosition, localOptions, WRITES } from "./methods.ts";
import { encode, withOption } from "./protocol.ts";
import type { RemoteOn } from "./types.ts";

/** Collects the writes of a transaction, or of a job's `save` or `finish`. */
export interface RemoteDraft {
  readonly on: RemoteOn;
  readonly targets: readonly WriteTarget[];
  /**
   * Returns the encoded writes so far that can change this key.
   *
   * @param test - default: `overlaps`
   */
  writesTo(name: string, key: unknown, test?: typeof overlaps): readonly string[];
  /** Returns the encoded writes. Any later use of `on` throws. */
  end(): readonly string[];
}

/** @param read - reads a map's key, or without one a cell. A job cannot read */
export function openDraft(
  connection: ClientConnection,
  read?: (name: string, key: unknown[]) => Promise<unknown>,
): RemoteDraft {
  const writes: string[] = [];
  const targets: WriteTarget[] = [];
  const writesTo = (name: string, key: unknown, test = overlaps): string[] =>
    writes.filter((_, at) => test(targets[at] as WriteTarget, name, key));
  let hasEnded = false;
  const checkOpen = (): void => {
    if (hasEnded) throw wrongCall("on", "the transaction has already ended");
  };
  const on = (collection: object): object => {
    const name = connection.names.get(collection);
    if (!name) throw badOption("collection", "must be a collection of this client");
    const prepare = connection.definitions.rules.get(collection)?.prepare ?? ((_, input) => input);
    const view: Record<string, unknown> = {
      get(...given: unknown[]) {
        checkOpen();
        const key = prepare("get", given);
        if (read && writesTo(name, key[0]).length === 0) return read(name, key);
        throw wrongCall("get", "only a transaction can read, and not a key that it has written");
      },
    };
    for (const method of Object.keys(WRITES)) {
      view[method] = (...given: unknown[]): void => {
        checkOpen();
        const input = prepare(method, given);
        const options = localOptions(method, input) ?? {};
        const isData =
          isAmbiguous(method, input) && !connection.leases.has(options.lease as object) && !lacksPosition(options);
        const [text, deadline] = isData
          ? [encode(name, method, ...input)]
          : encodeWrite(connection, name, method, input);
        if (deadline?.signal || deadline?.timeoutMs)
          throw wrongCall("options", "pass `signal` and `timeoutMs` to the transaction");
        writes.push(text);
        targets.push(targetOf(name, method, input));
      };
    }
    return view;
  };
  return {
    on: on as RemoteOn,
    targets,
    writesTo,
    end() {
      hasEnded = true;
      return writes;
    },
  };
}

/** Adds writes to the last argument of an encoded call, which must be an object with a field. */
export function withWrites(call: string, writes: readonly string[]): string {
  return withOption(call, "writes", `[${writes.join(",")}]`);
}
