import type { Key } from "../keys.ts";
import { OPERATION_TYPES } from "../state/index.ts";
import type { Request } from "./access.ts";

type Open = Pick<Request<unknown>, "operations" | "orderedAt">;

/** The calls of this process that have no result yet, and that its replica may therefore not show. */
export class OpenWrites {
  readonly #all = new Set<Open>();
  /** The requests with `orderedAt` that no later write has overtaken. */
  readonly #ordered = new Set<Open>();

  add(request: Open): void {
    this.#all.add(request);
    if (request.orderedAt !== undefined) this.#ordered.add(request);
    else if (this.#ordered.size > 0) {
      for (const earlier of this.#ordered) {
        const { collection, key } = earlier.orderedAt as NonNullable<Open["orderedAt"]>;
        if (writes(request, collection, key)) this.#ordered.delete(earlier);
      }
    }
  }

  delete(request: Open): void {
    this.#all.delete(request);
    if (request.orderedAt !== undefined) this.#ordered.delete(request);
  }

  isOvertaken(request: Open): boolean {
    return request.orderedAt !== undefined && !this.#ordered.has(request);
  }

  isWriting(collection: string, key: Key): boolean {
    for (const request of this.#all) if (writes(request, collection, key)) return true;
    return false;
  }
}

function writes({ operations }: Open, collection: string, key: Key): boolean {
  return operations.some((one) => one.collection === collection && (OPERATION_TYPES.of(one).keyOf(one) ?? key) === key);
}
