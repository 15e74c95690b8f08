import { badOption, type Env, kindOf, type Logger, mosaikError, type Options, type Problems } from "../env/index.ts";
import type { Group, GroupRegistry, JoinedMember, OpenOptions, RoleOptions } from "../groups/index.ts";
import type { PeerId, UniqueId } from "../identity/index.ts";
import { type Content, type ContentRequest, readContent } from "./content.ts";
import { type CollectionGroup, collectionGroup } from "./group.ts";
import { Bounds } from "./member/bounds.ts";
import { CollectionsMember } from "./member/collections-member.ts";
import { type CollectionsOverview, overviewOf } from "./overview.ts";
import { type CollectionsMachine, collectionsMachine, isUpkeep, isUrgent, type Write } from "./state/index.ts";

/** The collections of this node. */
export interface Collections {
  /**
   * Makes this node a member of a group that holds any number of collections, and returns at once. Collections cost
   * nothing, groups do: take one for all that belongs together, and another for what is large or belongs to others.
   *
   * @throws `bad-option`
   * @throws `definition-conflict`: the group is open here with a machine, or with another `maxBytes` or `require`
   */
  join(
    name: string,
    options: RoleOptions &
      OpenOptions &
      Options<{
        /**
         * The memory that the collections may take together, in bytes. Every member holds all of them, so the smallest
         * one of the voters counts. Writes that add to them fail with `group-full` beyond it. Default: 64 MiB.
         */
        maxBytes: number;
      }>,
  ): CollectionGroup;
}

const MAX_BYTES = 64 * 1024 * 1024;
const MAX_BYTES_MIN = 1_024;
const DEFAULT_TIMEOUT_MS = 10_000;
/** The members tell each other their bounds again later, if nobody took the command in this time. */
const BOUND_TIMEOUT_MS = 5_000;
/** The leader confirms a read for somebody who is no member within this time. An election takes about a second. */
const SYNC_MS = 2_000;

interface Shared {
  readonly group: Group<CollectionsMachine>;
  readonly member: CollectionsMember;
  readonly bounds: Bounds;
  /** The bound that the program gave, or the default. */
  readonly maxBytes: number;
  /** Open handles of the program. */
  handles: number;
  /** Removes its metrics. It may be called more than once. */
  readonly onGone: () => void;
}

export interface CollectionsContext {
  readonly env: Env;
  readonly logger: Logger;
  readonly groups: GroupRegistry;
  readonly selfId: PeerId;
  readonly problems: Problems;
  /** Describes a peer for people. */
  readonly describe: (peer: PeerId) => string;
  /** Called with each new group. The returned function is called at its end. */
  readonly onOpened: (
    group: string,
    sizes: Pick<Bounds, "bytes" | "bytesMax">,
    member: Pick<CollectionsMember, "lockFigures">,
  ) => () => void;
}

/** Joins the groups of collections of one node. */
export class CollectionsRegistry implements Collections {
  readonly #o: CollectionsContext;
  readonly #shared = new Map<UniqueId, Shared>();
  /** Members that still give back what they hold. */
  readonly #closing = new Set<Shared>();

  constructor(context: CollectionsContext) {
    this.#o = context;
  }

  join(name: string, options: Parameters<Collections["join"]>[1]): CollectionGroup {
    const { maxBytes: given, ...rest } = options ?? {};
    const maxBytes = given ?? MAX_BYTES;
    if (!Number.isSafeInteger(maxBytes) || maxBytes < MAX_BYTES_MIN) {
      throw badOption("maxBytes", `must be a number of bytes, at least ${MAX_BYTES_MIN}, and is ${kindOf(maxBytes)}`);
    }
    const machine = collectionsMachine(undefined, { peer: this.#o.selfId, bytesMax: maxBytes });
    const open = (own: typeof rest): Group<CollectionsMachine> =>
      this.#o.groups.join(name, { ...own, machine } as RoleOptions & { machine: CollectionsMachine });
    const group = open(rest);
    const previous = this.#shared.get(group.id);
    // The member may have left or failed a moment ago. Then `group` belongs to a new one.
    if (previous?.group.state === "closed") void this.#close(group.id, previous);
    const known = this.#shared.get(group.id);
    if (known !== undefined && given !== undefined && given !== known.maxBytes) {
      void group.close();
      const text = `group \`${name}\` is open here with \`maxBytes\` ${known.maxBytes}, and this is ${given}`;
      throw mosaikError("definition-conflict", text, { details: { name } });
    }
    // An import makes a new group, and here it is open already.
    const shared = known ?? this.#share(open({ ...rest, from: undefined }), maxBytes);
    shared.handles++;
    return collectionGroup(group, shared.member, rest.timeoutMs ?? DEFAULT_TIMEOUT_MS, async () => {
      if (--shared.handles > 0) return;
      if (this.#shared.get(group.id) === shared) this.#o.groups.retire(group.id);
      await this.#close(group.id, shared);
    });
  }

  /** Undefined unless this node has opened the group with `join` of collections, and knows its state. */
  overviewOf(group: UniqueId, listedMax: number): CollectionsOverview | undefined {
    const shared = this.#shared.get(group);
    const state = shared?.bounds.state;
    return state && overviewOf(state, shared.bounds.bytesMax, listedMax, shared.member.tokenBase);
  }

  /**
   * Reads a collection for somebody who is no member. Undefined unless this node has opened the group.
   *
   * @throws the reason of `signal`; `group-offline` if `isCurrent` and no leader confirms the read in time; `not-ready`; `closed` while this node leaves
   * the group
   */
  async read(group: UniqueId, request: ContentRequest, signal: AbortSignal): Promise<Content | undefined> {
    const shared = this.#shared.get(group);
    if (shared === undefined) {
      if ([...this.#closing].some((one) => one.group.id === group)) throw mosaikError("closed", "leaves the group");
      return undefined;
    }
    if (request.isCurrent) await shared.group.query("nothing", { consistency: "strong", signal, timeoutMs: SYNC_MS });
    return readContent(this.#o.env, shared.member, request, signal);
  }

  /** Releases what this node holds in its groups, before they close. */
  async close(): Promise<void> {
    for (const [id, shared] of this.#shared) void this.#close(id, shared);
    await Promise.all([...this.#closing].map(({ member }) => member.close()));
  }

  /** @param group - a handle of its own, since those of the program may close before each other */
  #share(group: Group<CollectionsMachine>, maxBytes: number): Shared {
    const { env, groups, selfId, problems, describe, onOpened } = this.#o;
    const { member } = groups.members.find(({ id }) => id === group.id) as JoinedMember;
    member.roles.isUpkeep = (command) => isUpkeep(command as Write);
    member.proposer.mayUseReserve = (command) => isUrgent(command as Write);
    const mayWrite = (): boolean => member.roles.admits("write", selfId);
    const own = new CollectionsMember({ env, member, group, selfId, mayWrite, logger: this.#o.logger });
    const bounds = new Bounds({
      env,
      group: group.name,
      room: { peer: selfId, bytesMax: maxBytes },
      member,
      problems: {
        // `update` may hide the group later.
        begin: (...problem) => problems.ofGroup(group.name, member.isHidden).begin(...problem),
        end: problems.ofGroup(group.name).end,
      },
      describe,
      send: (operations) => own.sendUpkeep(operations, BOUND_TIMEOUT_MS),
      end: (cause) => member.shutdown.stop(cause),
    });
    const shared = { group, member: own, bounds, maxBytes, handles: 0, onGone: onOpened(group.name, bounds, own) };
    this.#shared.set(group.id, shared);
    void group.closed.then(() => this.#close(group.id, shared));
    return shared;
  }

  async #close(id: UniqueId, shared: Shared): Promise<void> {
    if (this.#shared.get(id) === shared) this.#shared.delete(id);
    this.#closing.add(shared);
    shared.onGone();
    shared.bounds.stop();
    await shared.member.close();
    this.#closing.delete(shared);
  }
}
