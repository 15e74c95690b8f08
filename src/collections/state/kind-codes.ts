/** The kinds of collections. These numbers are part of the wire and storage formats. */
export const KIND = { map: 1, set: 2, cell: 3, once: 4, list: 5, ranking: 6, locks: 7, queue: 8 } as const;
export type Kind = (typeof KIND)[keyof typeof KIND];

/** The kinds that are stored as a `KeyedCollection`. */
export const KEYED_KINDS: readonly Kind[] = [KIND.map, KIND.set, KIND.cell, KIND.once];
