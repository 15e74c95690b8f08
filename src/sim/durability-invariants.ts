import type { Entry, HardState, Index, LogPosition, MemberId, Persist, Term } from "../raft/index.ts";

/** Reports that a store lost durable data, and ends the run. */
export type Lost = (message: string) => never;

/**
 * The log of a store, without the data of its entries. Two entries with one index and term are equal (`log-matching`).
 */
interface LogImage {
  /** The index before the first entry. */
  readonly base: Index;
  readonly terms: readonly Term[];
}

interface RecoveredStore extends LogImage {
  readonly hardState: HardState;
}

interface StoreFacts {
  /** The content that the store must have after a crash. */
  durable: RecoveredStore;
  /**
   * Later writes, in order. They may or may not survive a crash. A hard state can be durable before the rest of its
   * write.
   */
  hardStates: { readonly writeId: number; readonly hardState: HardState }[];
  log: Persist[];
}

/**
 * Checks the content of a store each time it opens.
 *
 * - Each write that was reported as durable must be there.
 * Of the writes in flight, any prefix may be there, including none.
 * - A snapshot may have replaced the log at an entry that was still in flight.
 * - A hard state may be there before the entries of the same or an earlier write, but never after them.
 *
 * Any other content means that the store lost a write or restored deleted entries, which breaks what its member
 * acknowledged.
 */
export class DurabilityInvariants {
  readonly #lost: Lost;
  readonly #stores = new Map<MemberId, StoreFacts>();

  constructor(lost: Lost) {
    this.#lost = lost;
  }

  /**
   * The store was opened.
   *
   * @param base - the position before the first entry
   */
  onStart(
    name: string,
    member: MemberId,
    hardState: HardState,
    entries: readonly Entry[],
    base: LogPosition = { index: 0, term: 0 },
  ): void {
    const found: RecoveredStore = { hardState, base: base.index, terms: entries.map(({ term }) => term) };
    const known = this.#stores.get(member);
    this.#stores.set(member, { durable: found, hardStates: [], log: [] });
    if (known === undefined || isPossible(found, base.term, known)) return;
    this.#lost(`${name} has ${describe(found)} after a restart, but its durable state was ${describe(known.durable)}`);
  }

  /** An older copy replaced the store. The checks continue from what it holds at its next start. */
  onRolledBack(member: MemberId): void {
    this.#stores.delete(member);
  }

  onWrite(member: MemberId, persist: Persist): void {
    const store = this.#stores.get(member);
    const { writeId, hardState } = persist;
    if (hardState !== undefined) store?.hardStates.push({ writeId, hardState });
    store?.log.push(persist);
  }

  /** The hard state of this write is durable, and so are all earlier ones. */
  onHardStateDurable(member: MemberId, writeId: number): void {
    const store = this.#stores.get(member);
    while (store?.hardStates[0] !== undefined && store.hardStates[0].writeId <= writeId) {
      store.durable = { ...store.durable, hardState: store.hardStates[0].hardState };
      store.hardStates.shift();
    }
  }

  /** The whole write is durable, and so are all earlier ones. */
  onDurable(member: MemberId, writeId: number): void {
    this.onHardStateDurable(member, writeId);
    const store = this.#stores.get(member);
    while (store?.log[0] !== undefined && store.log[0].writeId <= writeId) {
      const { hardState } = store.durable;
      for (const step of store.log.splice(0, 1).flatMap(stepsOf)) store.durable = { hardState, ...step(store.durable) };
    }
  }
}

function isPossible(found: RecoveredStore, termAtBase: Term, { durable, hardStates, log }: StoreFacts): boolean {
  let image: LogImage = durable;
  if (isSameLog(found, termAtBase, image) && isAnyOf(found, [durable, ...hardStates])) return true;
  for (const persist of log) {
    // The term on disk is never earlier than that of the log: the hard states up to this write reached the disk before
    // its entries.
    const before = hardStates.filter(({ writeId }) => writeId <= persist.writeId).slice(-1);
    const later = hardStates.filter(({ writeId }) => writeId > persist.writeId);
    const hardStatesThen = [...(before.length > 0 ? before : [durable]), ...later];
    for (const step of stepsOf(persist)) {
      image = step(image);
      const isSnapshot = found.terms.length === 0 && termAt(image, found.base) === termAtBase;
      const isAhead = isSnapshot && found.base > durable.base && termAt(durable, found.base) !== termAtBase;
      if ((isAhead || isSameLog(found, termAtBase, image)) && isAnyOf(found, hardStatesThen)) return true;
    }
  }
  return false;
}

/**
 * The changes that one write makes to the log, in the order in which they may reach the disk. A snapshot is a separate
 * change.
 */
function stepsOf({ snapshot, truncateFrom, entries }: Persist): ((image: LogImage) => LogImage)[] {
  return [
    (image) => (snapshot === undefined ? image : { base: snapshot.index, terms: [] }),
    ({ base, terms }) => {
      const kept = truncateFrom === undefined ? terms : terms.slice(0, truncateFrom - base - 1);
      return { base, terms: [...kept, ...entries.map(({ term }) => term)] };
    },
  ];
}

/** True if the store has this log. Compaction may have deleted entries at its start. */
function isSameLog(found: LogImage, termAtBase: Term, image: LogImage): boolean {
  const dropped = found.base - image.base;
  if (dropped < 0 || endOf(found) !== endOf(image)) return false;
  if (dropped > 0 && image.terms[dropped - 1] !== termAtBase) return false;
  return found.terms.every((one, at) => one === image.terms[dropped + at]);
}

function isAnyOf(
  { hardState: { term, votedFor } }: RecoveredStore,
  candidates: readonly { hardState: HardState }[],
): boolean {
  return candidates.some(({ hardState }) => hardState.term === term && hardState.votedFor === votedFor);
}

function termAt({ base, terms }: LogImage, index: Index): Term | undefined {
  return terms[index - base - 1];
}

function endOf({ base, terms }: LogImage): Index {
  return base + terms.length;
}

function describe(image: RecoveredStore): string {
  const { term, votedFor } = image.hardState;
  const last = image.terms.at(-1);
  const end = last === undefined ? "" : ` of term ${last}`;
  return `term ${term}, a vote for ${votedFor ?? "no candidate"}, and a log up to ${endOf(image)}${end}`;
}
