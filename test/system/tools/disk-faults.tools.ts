// Disk faults in real processes. strace injects them at the system call, because the disk threads do not see a patched `node:fs`.
import { ok } from "node:assert/strict";
import { type ChildProcess, fork } from "node:child_process";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { Children, nextMessage } from "../../support/children.ts";
import { program } from "../../support/program.ts";
import { until } from "../../support/until.ts";
import { Tracer } from "../torture/tracer.ts";
import type { Calls } from "./disk-member.ts";
import { tool } from "./programs.ts";

const MB = 1_000_000;
const root = mkdtempSync(join(tmpdir(), "mosaik-disk-faults-"));
const children = new Children();
const members: ChildProcess[] = [];
/** Reject when a member exits, as it does if a call fails. */
const exits = new Map<ChildProcess, Promise<never>>();

async function call<Name extends keyof Calls>(member: ChildProcess, name: Name, ...args: Parameters<Calls[Name]>) {
  member.send([name, ...args]);
  const [result] = await Promise.race([
    nextMessage<[Awaited<ReturnType<Calls[Name]>>]>(member),
    exits.get(member) as Promise<never>,
  ]);
  return result;
}

const POLLING = { everyMs: 50 };

async function findLeader(): Promise<ChildProcess> {
  for (; ; await sleep(50)) for (const member of members) if (await call(member, "leads")) return member;
}

/** Makes these system calls hang in the given members while `work` runs. */
async function whileHanging(calls: string, victims: readonly ChildProcess[], work: () => Promise<void>) {
  const tracers = await Promise.all(victims.map(({ pid }) => Tracer.hang(pid as number, calls, tool("strace"))));
  try {
    await work();
  } finally {
    await Promise.all(tracers.map((tracer) => tracer.detach()));
  }
}

function snapshotsOf(member: number): number {
  const names = readdirSync(join(root, `${member}`, "groups"), { recursive: true, encoding: "utf8" });
  return names.filter((name) => /snapshot-[0-9a-f]+$/.test(name)).length;
}

describe("three members on disk", () => {
  before(async () => {
    const { options, path } = program("test/system/tools/disk-member.ts");
    const addresses: string[] = [];
    for (let at = 0; at < 3; at++) {
      const execArgv = [...options, "--expose-gc"];
      const member = children.add(fork(path, [join(root, `${at}`), ...addresses], { execArgv }));
      const exit = new Promise<never>((_, reject) => member.once("exit", () => reject(new Error("a member exited"))));
      exit.catch(() => undefined);
      exits.set(member, exit);
      members.push(member);
      addresses.push(...(await Promise.race([nextMessage<[string]>(member), exit])));
    }
    await Promise.all(members.map((member) => call(member, "write", 1, 1)));
  });
  after(async () => {
    await children.killAll();
    rmSync(root, { recursive: true, force: true });
  });

  it("keep writing and taking snapshots while no deletion finishes", async () => {
    const leader = await findLeader();
    await whileHanging("?unlink,unlinkat", members, () =>
      until(async () => {
        await call(leader, "write", 20, 1_000);
        return members.every((_, at) => snapshotsOf(at) >= 3);
      }, POLLING),
    );
    await until(() => members.every((_, at) => snapshotsOf(at) === 1), POLLING);
  });

  it("replace a leader whose disk is stuck, which reports it, bounds its memory and catches up later", async () => {
    const stuck = await findLeader();
    const other = members.find((member) => member !== stuck) as ChildProcess;
    const beforeBytes = await call(stuck, "heldBytes");
    await whileHanging("fdatasync,fsync", [stuck], async () => {
      await call(other, "write", 1, 1);
      await until(async () => (await call(stuck, "problems")).includes("storage-stuck"), POLLING);
      await until(async () => (await findLeader()) !== stuck, POLLING);
      await call(other, "write", 200, 0.75 * MB);
      const grownMb = ((await call(stuck, "heldBytes")) - beforeBytes) / MB;
      ok(grownMb < 100, `after 150 MB of writes it holds ${grownMb} MB more`);
    });
    await call(other, "write", 1, 7);
    await until(async () => (await call(stuck, "read")) === 7, POLLING);
    await until(async () => !(await call(stuck, "problems")).includes("storage-stuck"), POLLING);
  });
});
