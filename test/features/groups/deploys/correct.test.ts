// Deploys that the saved state must let through, and the renamed fields that it must not.
import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import { type AnyMachine, defineMachine } from "../../../../src/index.ts";
import { SAVED_STATE_ID } from "../../../../src/storage/file/file-names.ts";
import type { FileDisk } from "../../../sim/disks/file-disk.ts";
import { scenario } from "../../../support/groups/nodes.ts";
import { isRefusal, office, openOffice, Service, VOTERS } from "./office-kit.ts";

const idempotency = { keepMs: 60_000 };
type Tables = Record<string, Map<string, unknown>>;

/** Stores `of(id)` for each order. */
const storing = (of: (id: string) => unknown, field = "orders", more: object = {}): AnyMachine =>
  defineMachine("office", {
    idempotency,
    state: (): Tables => ({ [field]: new Map() }),
    commands: { buy: (state: Tables, id: string) => state[field]?.set(id, { cents: 200, value: of(id) }) && 200 },
    queries: { orders: (state: Tables) => state[field] },
    ...more,
  });

scenario("a migration, its rollback, and added fields are not reported", async (nodes) => {
  const service = await openOffice(nodes);
  await service.of("ada").compact();
  for (const build of [{ version: 2 }, {}, { fields: ["waiting"] }, {}, { fields: ["notes"] }] as const) {
    for (const name of VOTERS) {
      await service.buy("ada");
      await service.roll([name], office(build));
    }
    if ("fields" in build) await service.of("bob").compact();
  }
  await service.expectPrices(...VOTERS);
  deepEqual(service.reporters, []);
});

scenario("a migration from an object to a `Map` is not reported", async (nodes) => {
  const first = defineMachine("seats", {
    idempotency,
    state: () => ({ seats: {} as Record<string, boolean> }),
    commands: { buy: ({ seats }, id: string) => (seats[1_000 - Number(id.slice(6))] = true) },
  });
  const second = defineMachine("seats", {
    idempotency,
    version: 2,
    migrations: { 2: ({ seats }) => ({ seats: new Map(Object.entries(seats)) }) },
    state: () => ({ seats: new Map<string, boolean>() }),
    commands: { buy: ({ seats }, id: string) => seats.set(`${1_000 - Number(id.slice(6))}`, true).size > 0 },
  });
  const service = new Service(nodes, ["ada"]);
  for (const machine of [first, second, second]) {
    await service.start("ada", machine);
    await service.buy("ada", 3);
  }
  deepEqual(service.reporters, []);
});

scenario("values that a snapshot stores differently are not reported", async (nodes) => {
  const values = () => ({
    numbers: [-0, Number.NaN, Number.POSITIVE_INFINITY, 2 ** 60, 7n, 2n ** 62n, undefined, null],
    holes: Object.assign([], { 3: 1, 900: 2 }),
    bytes: [Buffer.from("a"), Float64Array.of(0.1), new ArrayBuffer(2), new DataView(new ArrayBuffer(1))],
    tables: [new Set([{ a: 1 }, 2]), new Map([[{ key: 1 }, new Date(5)]]), Object.create(null)],
    missing: undefined,
    text: "\ud800 é",
  });
  const service = new Service(nodes, ["ada"]);
  await service.start("ada", storing(values));
  await service.buy("ada");
  // The keys have a different order, so the bytes differ.
  await service.start(
    "ada",
    storing(() => Object.fromEntries(Object.entries(values()).reverse())),
  );
  await service.expectPrices("ada");
  deepEqual(
    nodes.log.filter(({ level, message }) => level !== "info" && /state/.test(message)),
    [],
  );
});

scenario("fractions that round differently serve, and keep their old values", async (nodes) => {
  const service = new Service(nodes);
  await service.restart(
    VOTERS,
    storing(() => 1.1),
  );
  await service.buy("ada", 2);
  const { result } = await service.of("ada").query("orders");
  const rounding = storing(() => 1.1 * (1 + 1e-13));
  await service.roll(VOTERS, rounding);
  service.crash(...VOTERS);
  await service.restart(VOTERS, rounding);
  for (const name of VOTERS) deepEqual((await service.of(name).query("orders")).result, result);
  await service.buy("ada");
  deepEqual(service.reporters, []);
  await service.start(
    "ada",
    storing(() => 1.1 * (1 + 1e-11)),
  );
  await rejects(service.buy("ada"), /`orders\.get\(…\)\.value`/);
});

for (const stop of ["compaction", "close", "crash"])
  scenario(`a renamed field halts after a ${stop}, unless the build has a migration`, async (nodes) => {
    const service = new Service(nodes, ["ada"]);
    await service.start(
      "ada",
      storing(() => 1),
    );
    await service.buy("ada");
    await nodes.sleep(1_000);
    if (stop === "compaction") await service.of("ada").compact();
    if (stop === "crash") service.crash("ada");
    for (let starts = 0; starts < 2; starts++) {
      const group = await service.start(
        "ada",
        storing(() => 1, "sales"),
      );
      await rejects(group.when.online(), { code: "machine-failed", message: /has gained `sales`.*`migrations`/ });
    }
    const migrations = { 2: ({ orders }: { orders: unknown }) => ({ sales: orders }) };
    await service.start(
      "ada",
      storing(() => 1, "sales", { version: 2, migrations }),
    );
    await service.expectPrices("ada");
    service.expectHalts();
  });

scenario("a field can be added, rolled back and replaced, although each build crashes", async (nodes) => {
  const service = await openOffice(nodes, ["ada"]);
  for (const fields of [["waiting"], [], ["notes"]]) {
    service.crash("ada");
    await service.roll(["ada"], office({ fields }));
    await nodes.sleep(1_000);
  }
  await service.expectPrices("ada");
});

scenario("a start deletes the saved state, so `compact` leaves no copy of erased data", async (nodes) => {
  const service = await openOffice(nodes, ["ada"], "files");
  const hasSavedState = async (): Promise<boolean> => {
    const factory = service.disks.get("ada")?.storage(nodes.world.env("reader"));
    const [group] = (await factory?.stored?.list()) ?? [];
    const storage = group && (await factory?.open(group));
    const reader = await storage?.savedState?.open();
    await reader?.close();
    await storage?.close();
    return reader !== undefined;
  };
  for (const machine of [office({ version: 2 }), office(), office({ cents: 299 })]) {
    await service.stop("ada");
    ok(await hasSavedState());
    await service.roll(["ada"], machine);
    await nodes.sleep(1_000);
    service.crash("ada");
    equal(await hasSavedState(), false);
    await service.roll(["ada"], machine);
  }
});

for (const voters of [["ada"], VOTERS])
  scenario(`${voters.length} members serve an older copy of their files next to a saved state`, async (nodes) => {
    const service = await openOffice(nodes, voters, "files");
    const disks = voters.map((name) => service.disks.get(name) as FileDisk);
    const copies = disks.map((disk) => ({ disk, copy: disk.copy() }));
    for (let left = 20; left > 0; left--) await service.of("ada").execute({ buy: `later-${left}` });
    await service.stop(...voters);
    // Unpacking an archive replaces the log, and deletes no other file.
    for (const { disk, copy } of copies) {
      const path = disk.files.paths().find((one) => one.endsWith(SAVED_STATE_ID)) as string;
      const bytes = disk.files.bytes(path) as Uint8Array;
      disk.putBack(copy);
      disk.files.place(path, bytes);
    }
    await service.restart(voters, office(), { hasUnseenHistory: true });
    await service.expectPrices(...voters);
  });

scenario("a command that throws in only one replay stops its member until the next restart", async (nodes) => {
  const service = new Service(nodes);
  const sound = storing(() => 1);
  await service.restart(VOTERS, sound);
  await service.buy("ada");
  await service.start(
    "ada",
    storing(() => new Array(-1)),
  );
  await rejects(service.buy("ada"), isRefusal(/`buy` succeeded in an earlier build.*this member waits/));
  await service.buy("bob");
  await service.start("ada", sound);
  await service.expectPrices(...VOTERS);
});
