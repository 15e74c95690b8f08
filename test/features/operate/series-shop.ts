/** A stand-in for a node, with a series and a clock that the test sets. */
import { equal, ok } from "node:assert/strict";
import { existsSync, mkdtempSync, readdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import type { Destination } from "../../../src/backup/destination/destination.ts";
import { openDestination } from "../../../src/backup/destination/open-destination.ts";
import type { BackupSource } from "../../../src/backup/save/source.ts";
import type { SeriesPoint } from "../../../src/backup/series/point.ts";
import { SeriesWriter } from "../../../src/backup/series/series-writer.ts";
import { run } from "./series-kit.ts";

/** A service with the database `orders`, whose outbox feeds `jobs`. */
export class Shop {
  readonly folder: string;
  readonly destination: Destination;
  readonly groups = new Map<string, { bytes: Buffer; position: number }>();
  readonly notes: string[] = [];
  readonly calls: string[] = [];
  network = "shop";
  nowMs = Date.parse("2027-01-05T14:00:00Z");
  incarnation: string | undefined;
  writer: SeriesWriter;
  readonly source: BackupSource = {
    list: async () => ({
      network: this.network,
      groups: [...this.groups.keys()].map((name) => ({
        name,
        kind: name === "orders" ? "database" : "state",
        onDisk: name !== "cache",
        incarnation: name === "cache" ? undefined : this.incarnation,
      })),
    }),
    controlOutbox: async (_group, { action }) => {
      if (action !== "read") this.calls.push(action);
      return { "orders/mail": "" };
    },
    read: (name) => this.#read(name),
    readRevision: async (name) => String(this.groups.get(name)?.position),
    complete: async () => {},
  };

  constructor(home: string, folder = mkdtempSync(join(home, "series-"))) {
    this.folder = folder;
    this.destination = openDestination(folder, {}, new AbortController().signal);
    this.writer = this.newWriter();
    this.set("orders", "first", 10);
    this.set("jobs", "jobs", 10);
  }

  async *#read(name: string): ReturnType<BackupSource["read"]> {
    const group = this.groups.get(name);
    ok(group);
    for (let at = 0; at < group.bytes.length; at += 100_001) yield group.bytes.subarray(at, at + 100_001);
    this.calls.push(name);
    return { position: group.position };
  }

  set(name: string, content: string | Buffer, position = (this.groups.get(name)?.position ?? 0) + 1): void {
    this.groups.set(name, { bytes: Buffer.from(content), position });
  }

  newWriter(except: string[] = []): SeriesWriter {
    const output = { note: (text: string) => void this.notes.push(text) };
    const nowMs = () => (this.nowMs += 1_000);
    return new SeriesWriter({ destination: this.destination, except, keepDays: 7, intervalMs: 60_000, output, nowMs });
  }

  async add(orders?: string | Buffer, writer = this.writer): Promise<SeriesPoint> {
    if (orders !== undefined) this.set("orders", orders);
    const { point } = await writer.addPoint(this.source);
    await writer.expire();
    ok(point);
    return point;
  }

  has({ id }: SeriesPoint): boolean {
    return readdirSync(this.folder).some((name) => name.startsWith(id));
  }

  async restore(before?: string) {
    const into = join(mkdtempSync(join(dirname(this.folder), "into-")), "saved", "backup");
    const ended = await run(["restore", "--all", this.folder, "--into", into, ...(before ? ["--before", before] : [])]);
    equal(existsSync(dirname(into)), ended.exitCode === 0);
    const path = join(into, "orders.sqlite");
    return { ...ended, into, orders: existsSync(path) ? readFileSync(path, "latin1") : undefined };
  }
}
