/** A process with one member: a peer with a data directory, a port for clients, and a gateway. */

import { once } from "node:events";
import { createServer as createHttpServer } from "node:http";
import { createServer, type Server, type Socket } from "node:net";
import { inspect } from "node:util";
import { parentPort } from "node:worker_threads";
import { gateway } from "../../../src/gateway/index.ts";
import { defineMap, type Group, type Logger, MosaikError, Network } from "../../../src/index.ts";
import type { CallReply } from "../../support/launcher.ts";
import { MemberBank } from "./bank/member-bank.ts";
import { MemberDatabase } from "./database/member-database.ts";
import { MemberJobs } from "./jobs/member-jobs.ts";
import { onLines, writeLine } from "./lines.ts";
import { TortureMachine } from "./machine.ts";
import {
  type Answers,
  BANK,
  type Call,
  GROUP,
  isList,
  type Listening,
  MEMBERS,
  type MemberInit,
  type Question,
  REMOTE,
  type Reply,
  type View,
} from "./protocol.ts";

const TIMEOUT_MS = 3_000;

const init = JSON.parse(process.argv[2] ?? "{}") as MemberInit;
const tell = (news: Listening | CallReply): void =>
  void (parentPort ? parentPort.postMessage(news) : process.send?.(news));
// A member must not outlive its harness.
process.on("disconnect", () => process.exit(0));

const network = await Network.create("torture", {
  secret: init.secret,
  listen: init.listen,
  advertise: init.advertise,
  bootstrap: init.bootstrap,
  dataDir: init.dataDir,
  logger: loggerToStderr(),
});
const options = {
  expect: MEMBERS,
  timeoutMs: TIMEOUT_MS,
  tuning: { removeDeadAfterMs: 4_000, promoteAfterMs: 500 },
};
const group: Group<typeof TortureMachine> = network.groups.join(GROUP, { ...options, machine: TortureMachine });
const collections = network.collections.join(BANK, options);
const bank = new MemberBank(collections, init.stampFile);
const database = new MemberDatabase(network, options);
const groups = [group, collections, database.db.group];
const jobs = init.startsFile === undefined ? undefined : new MemberJobs(collections, init.startsFile);
for (const { closed } of groups) void closed.then((cause) => end(cause));
(parentPort ?? process).on("message", (asked: Question & { readonly id: number }) => void answer(asked));
const stopCalls = await listen(createServer(serve), init.serve.port);
const remote = gateway({ group: collections, collections: [defineMap(REMOTE.map)], token: REMOTE.token });
const stopGateway = await listen(createHttpServer(remote), init.gatewayPort);
tell({ type: "listening", peer: network.peerId });

function end(cause: MosaikError | undefined): void {
  if (cause === undefined) return;
  console.error(
    JSON.stringify({ clockMs: clockMs(), level: "fatal", code: cause.code, cause: inspect(cause, { depth: 6 }) }),
  );
  process.exit(1);
}

/** @returns a function that closes the server and its connections */
async function listen(server: Server, port: number): Promise<() => void> {
  const sockets = new Set<Socket>();
  server.on("connection", (socket) => sockets.add(socket.once("close", () => sockets.delete(socket))));
  await once(server.listen(port, init.serve.host), "listening");
  return () => {
    server.close();
    for (const socket of sockets) socket.destroy();
  };
}

/** Releases what this program holds, but does not exit, so anything that the library leaves open keeps the process alive. */
async function close(): Promise<void> {
  await network.close();
  stopCalls();
  stopGateway();
  // Disconnecting would exit the process.
  (parentPort ?? process.channel)?.unref();
}

function serve(socket: Socket): void {
  socket.setNoDelay(true);
  socket.on("error", () => {});
  onLines(socket, (line) => {
    const call = line as Call;
    void perform(call).then((reply) => writeLine(socket, reply));
  });
}

async function perform(call: Call): Promise<Reply> {
  try {
    return { id: call.id, outcome: "ok", output: await operate(call) };
  } catch (error) {
    if (!MosaikError.is(error)) throw error;
    // A read has no effect, whatever its outcome is. `undefined` claims that no effect was possible, which the history
    // checks.
    const isOpen = call.op !== "read" && (error.outcome === "unknown" || error.outcome === "applied");
    return { id: call.id, outcome: isOpen ? "unknown" : "fail", output: null };
  }
}

async function operate({ op, key, input }: Call): Promise<unknown> {
  switch (op) {
    case "read":
      return (await group.query(isList(key) ? { list: key } : { register: key })).result;
    case "write":
      return (await group.execute({ write: { key, value: input as number } })).result;
    case "append":
      return (await group.execute({ append: { key, element: input as number } })).result;
    case "cas": {
      const { expected, new: next } = input as { expected: number | null; new: number };
      return (await group.execute({ cas: { key, expected, new: next } })).result;
    }
  }
}

async function answer(asked: Question & { readonly id: number }): Promise<void> {
  try {
    tell({ id: asked.id, result: await answerOf(asked) });
  } catch (error) {
    tell({ id: asked.id, error: String(error) });
  }
}

async function answerOf(asked: Question): Promise<Answers[Question["ask"]]> {
  switch (asked.ask) {
    case "view":
      return view();
    case "digest":
      await group.when.reaches(asked.position, { signal: AbortSignal.timeout(30_000) });
      return (await group.query("digest", { consistency: "weak" })).result;
    case "pad":
      return pad(asked.count, "x".repeat(asked.bytes));
    case "close":
      await close();
      return null;
    case "add-jobs":
    case "job-progress":
    case "job-finishes":
      return jobs?.answer(asked) ?? null;
    case "insert-row":
    case "count-rows":
    case "all-rows":
    case "restored-rows":
      return database.answer(asked);
    default:
      return bank.answer(asked);
  }
}

function votersOf({ members }: Pick<Group, "members">): readonly string[] {
  return members.filter(({ role }) => role === "voter").map(({ id }) => id);
}

function view(): View {
  const inside = network.inspect().groups as readonly { readonly isFull: boolean }[];
  return {
    peer: network.peerId,
    isOnline: groups.every(({ state }) => state === "online"),
    position: group.position,
    voters: votersOf(group).filter((id) => groups.every((one) => votersOf(one).includes(id))),
    isFull: inside.some(({ isFull }) => isFull),
  };
}

async function pad(count: number, filling: string): Promise<Answers["pad"]> {
  const errors: Record<string, number> = {};
  let done = 0;
  for (let i = 0; i < count; i++) {
    try {
      await group.execute({ pad: filling });
      done++;
    } catch (error) {
      if (!MosaikError.is(error)) throw error;
      errors[error.code] = (errors[error.code] ?? 0) + 1;
    }
  }
  return { done, errors };
}

/** The clock of the history. */
function clockMs(): number {
  return Number(process.hrtime.bigint() / 1_000_000n);
}

/** The parent writes these lines to a file. */
function loggerToStderr(): Logger {
  const write =
    (level: string) =>
    (fields: object, message: string): void => {
      console.error(JSON.stringify({ clockMs: clockMs(), level, message, ...fields }));
    };
  const quiet = (): void => {};
  const isDebug = process.env["MOSAIK_LOG"] === "debug";
  return { debug: isDebug ? write("debug") : quiet, info: write("info"), warn: write("warn"), error: write("error") };
}
