export interface Trial {
  /** It sends a fixed rate of requests, which two cores cannot serve next to another trial. */
  readonly needsAllCores?: boolean;
  readonly name: string;
  /** @throws MissingPeer if it needs a program that cannot be had here */
  readonly run: (given: Given) => Promise<void>;
}

export interface Given {
  /** For the projects. It is deleted at the end. */
  readonly folder: string;
  /** The `.tgz`. */
  readonly pack: string;
  /** A repository with one commit, which has the files of this checkout. */
  readonly repository: string;
}
