export interface Part {
  /** Runs on the host's own network, to download and build. It finds the project in `FOLDER/kit/project`, and may add to `FOLDER/kit`. */
  prepare(folder: string): Promise<unknown>;
  /** Runs in namespaces without an outside route, which end with it. `tap0` leads to the guest. */
  run(trial: Trial): Promise<void>;
}

export interface Trial {
  /** A temporary folder, which is kept if the part fails. */
  readonly folder: string;
  /** What `writeProject` has written. A guest has it at `/kit/project`. */
  readonly project: string;
  /** Logs the outcome of a step. The part continues after a failure, so that one run shows every fault, and then fails. */
  check(name: string, step: () => Promise<unknown>): Promise<void>;
  /** Like `check`, for a step that the later ones need. Its failure ends the part. */
  must(name: string, step: () => Promise<unknown>): Promise<void>;
}
