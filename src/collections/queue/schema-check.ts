import type { Logger } from "../../env/index.ts";
import type { JobRecord } from "../state/queue/index.ts";
import type { QueueParts } from "./options.ts";

const MISMATCH =
  "a job does not match this worker's `schema`, and runs unchanged: check that the programs which add jobs define the queue in the same way. Ignore this if the schema transforms its input";

/**
 * Warns about the first job that a worker's own schema rejects, which usually means that another program has changed
 * the definition.
 *
 * It cannot reject the job. A job holds the schema's output, which need not be valid input.
 */
export class SchemaCheck {
  readonly #parts: QueueParts;
  readonly #logger: Logger;
  #hasWarned = false;

  constructor(parts: QueueParts, logger: Logger) {
    this.#parts = parts;
    this.#logger = logger;
  }

  /** @throws what the queue's codec throws */
  check({ id, value }: JobRecord): void {
    const issues = this.#hasWarned ? undefined : this.#parts.values.issuesOf(value);
    if (issues === undefined) return;
    this.#hasWarned = true;
    // The messages of issues may quote the value.
    this.#logger.warn({ queue: this.#parts.name, id, path: issues[0]?.path.join(".") }, MISMATCH);
  }
}
