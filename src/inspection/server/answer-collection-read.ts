import { Buffer } from "node:buffer";
import type { Credentials } from "../../discovery/index.ts";
import { type Clock, LIMITS, MosaikError, type Scope } from "../../env/index.ts";
import type { GroupRegistry, JoinedMember } from "../../groups/index.ts";
import type { UniqueId } from "../../identity/index.ts";
import type { Link } from "../../wire/index.ts";
import { decodeSearch, type SentSearch } from "../collection-search.ts";
import { exportedFor, REFUSAL, type ReadRequest } from "../frames.ts";
import { decideOn } from "./inspector-gate.ts";

/** Why a node rejects a request to read a collection. */
export class ReadRefusal extends Error {
  readonly code: number;
  constructor(code: number, reason: string) {
    super(reason);
    this.code = code;
  }
}

/** A collection's contents, as returned by `CollectionsRegistry.read`. */
export interface ReadContent {
  readonly kind: string | undefined;
  readonly position: number;
  readonly history?: string | undefined;
  readonly size: number;
  readonly opened?: object;
  readonly queue?: object | undefined;
  readonly schedules?: number | undefined;
  /** Yields after each slice of its work, and returns the items. */
  readonly search?: Generator<void, Pick<ReadContent, "items"> & { readonly matched: number }, void> | undefined;
  readonly items: readonly {
    readonly key: string | number | bigint | undefined;
    readonly position: number;
    /** The encoded value, with one character for each byte. */
    readonly value?: string;
    readonly priority?: number;
    readonly holders?: readonly string[];
    readonly waiting?: number;
  }[];
}

export interface ReadableNode {
  readonly clock: Clock;
  readonly scope: Scope;
  readonly groups: Pick<GroupRegistry, "members">;
  readonly read: (
    group: UniqueId,
    request: Omit<ReadRequest, "group" | "proof"> & { readonly search?: SentSearch | undefined },
    signal: AbortSignal,
  ) => Promise<ReadContent | undefined>;
}

/** The link that a proof is bound to, and what the inspector has shown on it. */
export interface InspectorLink {
  readonly link: Pick<Link, "remoteId" | "exportKey">;
  readonly shown: Credentials;
}

/** A text of JSON that fits in one answer, with room for its last part. */
const TEXT_MAX = LIMITS.inspectionAnswerBytesMax - 1_024;
/** The timeout for a group's rule. A client allows three seconds for the whole read. */
const EVALUATE_MS = 1_500;
/** Parts have about this size, so that each takes a fraction of a millisecond. */
const PART_BYTES = LIMITS.inspectionPieceBytes / 2;

/**
 * Reads a collection for an inspector.
 *
 * @returns the document in parts. Each is made when it is asked for, so that a large answer does not block the node
 * @throws ReadRefusal; the reason of `signal`
 */
export async function readFor(
  { link, shown }: InspectorLink,
  { group, proof, ...request }: ReadRequest,
  node: ReadableNode,
  signal: AbortSignal,
): Promise<Iterable<string>> {
  const joined = findProvedGroup(link, { group, proof }, node);
  await checkRole(joined, "member", shown, node);
  if (joined.member.file !== undefined)
    throw new ReadRefusal(REFUSAL.database, "the group is a SQLite database, so it has no collections");
  try {
    const content = await node.read(group, { ...request, search: decodeSearch(request) }, signal);
    // A read may wait long for a change, and the inspector may be revoked meanwhile.
    await checkRole(joined, "member", shown, node);
    if (content !== undefined) return partsOf(content);
  } catch (error) {
    signal.throwIfAborted();
    if (!MosaikError.is(error)) throw error;
    throw new ReadRefusal(REFUSAL.notCurrent, error.message);
  }
  throw new ReadRefusal(REFUSAL.noCollections, "the group runs a custom state machine, so it has no collections");
}

/**
 * Finds the group, and checks the proof of its secret, which peers also need to join it.
 *
 * @throws ReadRefusal
 */
export function findProvedGroup(
  link: InspectorLink["link"],
  { group, proof }: Pick<ReadRequest, "group" | "proof">,
  { groups }: Pick<ReadableNode, "groups">,
): JoinedMember {
  const joined = groups.members.find(({ id }) => id === group);
  if (joined === undefined) throw new ReadRefusal(REFUSAL.notHere, "this node is not in the group");
  const { secrets } = joined;
  const exported = exportedFor(link, group);
  if (secrets.length > 0 && !secrets.some((secret) => secret.verify(link.remoteId, exported, proof))) {
    throw new ReadRefusal(REFUSAL.notProved, "the group secret is missing or wrong");
  }
  return joined;
}

/**
 * Peers need the same tickets for this role.
 *
 * @throws ReadRefusal, which reveals nothing about the rule
 */
export async function checkRole(
  joined: JoinedMember,
  role: Parameters<JoinedMember["decide"]>[1],
  shown: Credentials,
  node: Pick<ReadableNode, "clock" | "scope">,
): Promise<void> {
  const { type } = await decideOn(() => joined.decide(shown, role), node, EVALUATE_MS);
  if (type === "refused") throw new ReadRefusal(REFUSAL.notAdmitted, "the group does not admit this peer");
  if (type === "undecided") throw new ReadRefusal(REFUSAL.notCurrent, "the group cannot validate tickets right now");
}

/**
 * Each slice of a search sends a space, which JSON ignores. The node does other work between two parts, and the reader
 * sees that it is still searching.
 */
function* partsOf(content: ReadContent): Generator<string, void, void> {
  if (content.search === undefined) return yield* textOf(content);
  for (;;) {
    const slice = content.search.next();
    if (slice.done) return yield* textOf({ ...content, ...slice.value });
    yield " ";
  }
}

/** Items that do not fit are left out. The reader knows them by `size`. */
function* textOf({
  kind,
  position,
  history,
  size,
  opened,
  queue,
  schedules,
  matched,
  items,
}: ReadContent & { readonly matched?: number }): Generator<string, void, void> {
  let part = `${JSON.stringify({ version: 1, kind, position, history, size, opened, queue, schedules, matched }).slice(0, -1)},"items":[`;
  let bytes = part.length;
  let isFirst = true;
  for (const { key, value, ...others } of items) {
    const type = typeof key;
    const text = JSON.stringify({
      ...others,
      key: key === undefined ? undefined : String(key),
      type: type === "string" || type === "undefined" ? undefined : type,
      value: value === undefined ? undefined : Buffer.from(value, "latin1").toString("base64"),
    });
    bytes += Buffer.byteLength(text) + 1;
    if (bytes > TEXT_MAX) break;
    part += isFirst ? text : `,${text}`;
    isFirst = false;
    if (part.length < PART_BYTES) continue;
    yield part;
    part = "";
  }
  yield `${part}]}`;
}
