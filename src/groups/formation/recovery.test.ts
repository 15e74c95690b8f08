import { deepEqual, equal, rejects } from "node:assert/strict";
import { describe, it } from "node:test";
import { batchOf, encodeCommand } from "../../../test/support/groups/fixtures.ts";
import { incarnation, memoryStore, NO_ROLES, peer, statusOf, store } from "../../../test/support/groups/kit.ts";
import type { PeerDirectory } from "../../discovery/index.ts";
import { Scope, VirtualWorld } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import type { Entry, LogPosition } from "../../raft/index.ts";
import type { MemoryStorage } from "../../storage/index.ts";
import type { MemberContext } from "../context/member-context.ts";
import { emptyReplica } from "../divergence/replay-store.ts";
import {
  ENTRY_COMMANDS,
  ENTRY_GENESIS,
  ENTRY_OPEN,
  ENTRY_SESSION,
  encodeConfiguration,
  encodeGenesis,
  encodeOpen,
  encodeRun,
  encodeSession,
} from "../log/entry-codec.ts";
import { memberId } from "../log/member-id.ts";
import { LOG_FORMAT } from "../log/version-agreement.ts";
import { defineMachine } from "../machine/define.ts";
import { ChunkList } from "../machine/plain/plain-chunks.ts";
import { runtimeOf } from "../machine/runtime.ts";
import type { RaftNode } from "../raft-node/raft-node.ts";
import type { PeerStatus } from "./formation-rules.ts";
import { type NewIncarnation, type RecoverForce, Recovery } from "./recovery.ts";
import { ExportReader, exportState, readImport } from "./state-export.ts";

const BOUND = incarnation("ada");
const SELF = memberId(peer("ada"), store("ada"));
const runtime = runtimeOf(
  defineMachine("sum", {
    state: () => ({ sum: 0 }),
    commands: { add: (state, by: number) => void (state.sum += by) },
    snapshot: ({ sum }) => [sum],
    restore: ([sum]) => ({ sum: sum as number }),
  }),
);
/** The index of the session entry, which the commands follow. */
const SESSION_INDEX = 4;
const END = 24;

/** A member whose log ends with twenty commands, in a store that a test may change while it is read. */
class Bench {
  readonly world = new VirtualWorld({ seed: 1 });
  readonly env = this.world.env("ada");
  readonly scope = new Scope(this.env, (cause) => this.world.fail(cause));
  readonly storage: MemoryStorage = memoryStore(this.env, "ada");
  readonly entries: Entry[] = [];
  readonly others: PeerStatus[] = [];
  readonly begun: NewIncarnation[] = [];
  last: LogPosition = { index: END, term: 1 };
  /** The store has been quarantined. */
  isAside = false;
  readonly context = {
    env: this.env,
    scope: this.scope,
    selfId: peer("ada"),
    groupId: peer("group"),
    name: "counter",
    networkId: peer("network"),
    runtime,
    compatibility: { own: { format: LOG_FORMAT } },
    connections: { awaited: [], all: [] },
    roles: NO_ROLES,
    isLeaving: () => false,
  } as unknown as MemberContext;

  async fill(): Promise<void> {
    this.#push(ENTRY_GENESIS, encodeGenesis({ incarnation: BOUND, timeMs: 1, voters: [SELF] }));
    this.#push(ENTRY_OPEN, encodeOpen());
    this.#push(ENTRY_OPEN, encodeOpen());
    this.#push(ENTRY_SESSION, encodeSession("00".repeat(16), peer("ada")));
    for (let number = 1; this.entries.length < END; number++) {
      const batches = [batchOf([encodeCommand(runtime, { add: number })])];
      this.#push(ENTRY_COMMANDS, encodeRun({ session: SESSION_INDEX, number, timeMs: 1, batches }));
    }
    await this.storage.append(this.entries);
  }

  /** Takes a snapshot at `index`, and deletes the entries that it covers. */
  async compact(index: number): Promise<void> {
    const replica = emptyReplica(this.context);
    for (const entry of this.entries.slice(0, index)) replica.apply(entry);
    const writer = await this.storage.createSnapshot({ index, term: 1, configuration: encodeConfiguration([SELF]) });
    await writer.write(Buffer.concat([...(replica.encodeSnapshot() ?? [])]));
    await writer.save();
    await this.storage.prunePrefix(index);
  }

  get raftNode(): RaftNode {
    const bench = this;
    const raft = {
      term: 1,
      base: { index: 0 },
      commit: END,
      entriesFrom: () => [],
      get last() {
        return bench.last;
      },
    };
    const driver = { raft, written: () => Promise.resolve() };
    const replica = { isOpen: true, index: END };
    const noteApplied = (): Promise<void> => Promise.resolve();
    const { storage } = this;
    const parts = {
      storage,
      driver,
      replica,
      timeMs: 0,
      history: {},
      recordApplied: noteApplied,
      inDoubt: { read: () => [], report: () => {} },
    };
    return { isOpen: true, incarnation: BOUND, seesQuorum: false, ...parts } as never;
  }

  /** Exports the state, and returns its position and its only chunk, the sum of the commands. */
  async exported(): Promise<{ position: number; chunks: unknown[] }> {
    const reader = new ExportReader(new ChunkList());
    for await (const bytes of exportState(this.context, this.raftNode, "confirmed", undefined)) reader.push(bytes);
    const { position, chunks } = reader.end();
    return { position, chunks: [...chunks] };
  }

  /** A bootstrap address has answered. */
  isBootstrapped = true;

  recover(force: RecoverForce, signal?: AbortSignal): Promise<void> {
    const { raftNode } = this;
    const recovery = new Recovery({
      context: this.context,
      directory: { isBootstrapped: this.isBootstrapped, bootstrapPeers: [] as readonly PeerId[] } as PeerDirectory,
      canVote: true,
      isLoaded: () => true,
      raftNode: () => (this.isAside ? undefined : raftNode),
      others: () => this.others,
      begin: async (_, beginning) => void this.begun.push(beginning),
    });
    return recovery.run(force, 5_000, signal);
  }

  /** Runs `work` once, right before the next call of the store's `method`. */
  before(method: "getRange" | "createSuccessor" | "openSnapshot", work: () => Promise<void> | void): void {
    const { storage } = this;
    const original = storage[method] as (...given: unknown[]) => Promise<never>;
    storage[method] = async (...given: unknown[]): Promise<never> => {
      storage[method] = original as never;
      await work();
      return original.apply(storage, given);
    };
  }

  #push(kind: number, data: Uint8Array): void {
    this.entries.push({ index: this.entries.length + 1, term: 1, kind, data });
  }
}

function play(title: string, scene: (bench: Bench) => Promise<void>): void {
  it(title, async () => {
    const bench = new Bench();
    await bench.world.run(async () => {
      await bench.fill();
      await scene(bench);
    });
  });
}

const WHOLE = { position: 20, chunks: [210] };
const changed = (code: string): object => ({ code, outcome: "not-applied", details: { reason: "changed" } });
const refused = (reason: string, ...peers: string[]): object => ({
  code: "recover-refused",
  details: { reason, peers },
});

describe("a store that is read while it is in use", () => {
  play("is read again if it is compacted meanwhile, so that no command is missed", async (bench) => {
    await bench.compact(10);
    bench.before("getRange", () => bench.compact(15));
    deepEqual(await bench.exported(), WHOLE);
  });

  play("is read again if its snapshot is replaced after it was opened", async (bench) => {
    await bench.compact(10);
    const { openSnapshot } = bench.storage;
    bench.storage.openSnapshot = async () => {
      bench.storage.openSnapshot = openSnapshot;
      const reader = await bench.storage.openSnapshot();
      await bench.compact(15);
      return reader;
    };
    deepEqual(await bench.exported(), WHOLE);
  });

  play("is neither exported nor recovered if every read misses an entry", async (bench) => {
    const { getRange } = bench.storage;
    const lacking = [6, END];
    for (const index of lacking) {
      bench.storage.getRange = async (from, to) =>
        (await getRange.call(bench.storage, from, to)).filter((entry) => entry.index !== index);
      await rejects(bench.exported(), changed("snapshot-refused"));
      await rejects(bench.recover("all"), refused("changed"));
    }
    deepEqual(bench.begun, []);
  });
});

describe("an import", () => {
  play("creates only two state machines: the replica's initial one, and the restored one", async (bench) => {
    const bytes: Uint8Array[] = [];
    for await (const piece of exportState(bench.context, bench.raftNode, "confirmed", undefined)) bytes.push(piece);
    let machines = 0;
    const create: typeof runtime.create = () => {
      machines++;
      return runtime.create();
    };
    const context = { ...bench.context, runtime: { ...runtime, create } };
    const replica = await readImport(context, memoryStore(bench.env, "bob"), bytes);
    deepEqual([replica.position, machines], [20, 2]);
  });
});

describe("recovery", () => {
  play("starts the new incarnation at the end of the log that it has read", async (bench) => {
    await bench.compact(END);
    await bench.recover("all");
    deepEqual(bench.begun[0]?.origin, { incarnation: BOUND, last: { index: END, term: 1 }, position: 20 });
  });

  play("is rejected if the last entry has the same index but a different term", async (bench) => {
    bench.last = { index: END, term: 2 };
    await rejects(bench.recover("all"), refused("changed"));
    equal(bench.begun.length, 0);
  });

  play("is rejected if the log is truncated while the new store is written", async (bench) => {
    bench.before("createSuccessor", () => void (bench.last = { index: END - 1, term: 1 }));
    await rejects(bench.recover("all"), refused("changed"));
    equal(bench.begun.length, 0);
  });

  for (const method of ["openSnapshot", "createSuccessor"] as const)
    play(
      `reports a changed store, and not a closed member, if the store is quarantined right before ${method}`,
      async (bench) => {
        bench.before(method, () => {
          bench.isAside = true;
          return bench.storage.setAside("doubted");
        });
        await rejects(bench.recover("all"), refused("changed"));
        equal(bench.begun.length, 0);
      },
    );

  play("rejects with the caller's abort reason, even if the store is quarantined", async (bench) => {
    const given = new AbortController();
    bench.before("createSuccessor", () => {
      bench.isAside = true;
      given.abort(new Error("enough"));
      return bench.storage.setAside("doubted");
    });
    await rejects(bench.recover("all", given.signal), { message: "enough" });
  });

  play("is rejected once another member has recovered the group, unless forced", async (bench) => {
    const origins = [{ incarnation: BOUND, last: bench.last, position: 20 }];
    const status = statusOf({ incarnation: incarnation("bob"), isOpen: true, origins });
    bench.before("createSuccessor", () => void bench.others.push({ peer: peer("bob"), status }));
    for (let attempt = 0; attempt < 2; attempt++)
      await rejects(bench.recover("none"), refused("recovered", peer("bob")));
    equal(bench.begun.length, 0);
    await bench.recover("all");
    equal(bench.begun.length, 1);
  });

  play("can be forced past unresponsive members, but then still yields to another recovery", async (bench) => {
    bench.isBootstrapped = false;
    await rejects(bench.recover("none"), refused("no-answer"));
    const origins = [{ incarnation: BOUND, last: bench.last, position: 20 }];
    const status = statusOf({ incarnation: incarnation("bob"), isOpen: true, origins });
    bench.before("createSuccessor", () => void bench.others.push({ peer: peer("bob"), status }));
    await rejects(bench.recover("no-answer"), refused("recovered", peer("bob")));
    bench.others.length = 0;
    await bench.recover("no-answer");
    equal(bench.begun.length, 1);
  });
});
