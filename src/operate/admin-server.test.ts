import { deepEqual, equal, match, ok, rejects } from "node:assert/strict";
import { once } from "node:events";
import { chmodSync, existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { connect, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, it } from "node:test";
import { LIMITS, mosaikError, realEnv, Scope, silentLogger } from "../env/index.ts";
import { askNode } from "./admin-client.ts";
import { AdminServer, type AdminServerOptions } from "./admin-server.ts";
import { OperatorError, type OperatorRequest } from "./messages.ts";

const REQUEST: OperatorRequest = { task: "lead", group: "orders", node: "ada", isForced: false };
const never = new AbortController().signal;

describe("the socket of a data directory", () => {
  let directory: string;
  let scope: Scope;
  let warnings: string[];
  const desks: AdminServer[] = [];

  beforeEach(() => {
    directory = mkdtempSync(join(tmpdir(), "mosaik-desk-"));
    scope = new Scope(realEnv(), (cause) => {
      throw cause;
    });
    warnings = [];
  });
  afterEach(async () => {
    for (const desk of desks.splice(0)) desk.close();
    await scope.close();
    rmSync(directory, { recursive: true, force: true });
  });

  const open = (options: Partial<AdminServerOptions> = {}, at = directory): AdminServer => {
    const warn = (_fields: object, message: string): void => void warnings.push(message);
    const desk = new AdminServer({
      directory: { path: at, isInUse: true },
      scope,
      logger: { ...silentLogger, warn },
      // biome-ignore lint/correctness/useYield: this task has no bytes.
      perform: async function* (request) {
        return { request };
      },
      ...options,
    });
    desks.push(desk);
    desk.open();
    return desk;
  };
  const ask = async (at = directory, signal = never): Promise<{ bytes: Buffer; result: unknown }> => {
    const pieces: Uint8Array[] = [];
    const answer = askNode(at, REQUEST, signal);
    for (;;) {
      const next = await answer.next();
      if (next.done === true) return { bytes: Buffer.concat(pieces), result: next.value };
      pieces.push(next.value);
    }
  };
  const dial = async (): Promise<Socket> => {
    const socket = connect(join(directory, "operate", "node.sock"));
    await once(socket, "connect");
    return socket;
  };
  /**
   * Sends bytes as they are.
   *
   * @returns what came back until the end
   */
  const send = async (text: string): Promise<string> => {
    const socket = await dial();
    socket.on("error", () => {});
    socket.write(text);
    let answer = "";
    for await (const chunk of socket) answer += chunk;
    return answer;
  };

  it("is for its owner alone, and gone after the end", async () => {
    const desk = open();
    equal(statSync(join(directory, "operate")).mode & 0o777, 0o700);
    deepEqual((await ask()).result, { request: REQUEST });
    desk.close();
    deepEqual(readdirSync(directory), []);
    await rejects(ask(), { code: "no-node" });
  });

  it("carries many bytes, also to a slow reader, and the result behind them", async () => {
    const piece = Buffer.alloc(256 * 1_024, "0123456789\n");
    const perform = async function* () {
      for (let count = 0; count < 40; count++) yield piece;
      return { position: 7 };
    };
    open({ perform });
    const { bytes, result } = await ask();
    ok(bytes.equals(Buffer.concat(Array.from({ length: 40 }, () => piece))));
    deepEqual(result, { position: 7 });
  });

  it("reports errors of the task, even after bytes", async () => {
    const perform = async function* () {
      yield Buffer.from("a part");
      throw mosaikError("group-offline", "there is no leader", { outcome: "unknown" });
    };
    open({ perform });
    await rejects(ask(), (error) => {
      ok(error instanceof OperatorError);
      deepEqual(
        [error.code, error.message, error.outcome],
        ["group-offline", "there is no leader (group-offline)", "unknown"],
      );
      return true;
    });
  });

  it("ends the task of an operator that goes away", async () => {
    let end: (reason: string) => void = () => {};
    const ended = new Promise((resolve) => {
      end = resolve;
    });
    const leaving = new AbortController();
    // biome-ignore lint/correctness/useYield: this task never gets that far.
    const perform: AdminServerOptions["perform"] = async function* (_request, signal) {
      leaving.abort(new Error("enough"));
      await once(signal, "abort");
      end(signal.reason.message);
      return {};
    };
    open({ perform });
    await rejects(ask(directory, leaving.signal), /enough/);
    equal(await ended, "the operator disconnected (closed)");
  });

  const hostile: readonly (readonly [what: string, text: string, code: string])[] = [
    ["no JSON", "hello\n", "bad-request"],
    ["a number", "7\n", "bad-request"],
    ["nothing", "null\n", "bad-request"],
    ["a later version", '{"version":2,"task":"backup","group":"orders"}\n', "unknown-task"],
    ["an unknown task", '{"version":1,"task":"constructor","group":"orders"}\n', "unknown-task"],
    ["no group", '{"version":1,"task":"backup"}\n', "bad-request"],
    ["a long name", `{"version":1,"task":"backup","group":"${"x".repeat(1_000)}"}\n`, "bad-request"],
    ["two requests", `${JSON.stringify({ version: 1, ...REQUEST })}\n`.repeat(2), "bad-request"],
    ["an endless line", "x".repeat(LIMITS.operatorRequestBytesMax + 1), "bad-request"],
  ];
  for (const [what, text, code] of hostile) {
    it(`refuses ${what}`, async () => {
      open();
      equal(JSON.parse(await send(text)).error.code, code);
      deepEqual((await ask()).result, { request: REQUEST });
    });
  }

  it("disconnects operators that send nothing, or keep sending after their request", async () => {
    let begin: (value?: unknown) => void = () => {};
    const isAsked = new Promise((resolve) => {
      begin = resolve;
    });
    // biome-ignore lint/correctness/useYield: this task lasts as long as its operator.
    const perform: AdminServerOptions["perform"] = async function* (_request, signal) {
      begin();
      await once(signal, "abort");
      return {};
    };
    open({ idleMs: 20, perform });
    equal(await send(""), "");
    const socket = await dial();
    socket.write(`${JSON.stringify({ version: 1, ...REQUEST })}\n`);
    await isAsked;
    socket.write("more");
    socket.resume();
    await once(socket, "close");
  });

  it("gets an operator's timeout, after which the operator gives up", async () => {
    const asked = new Promise<number | undefined>((resolve) => {
      // biome-ignore lint/correctness/useYield: this task has no bytes.
      const perform: AdminServerOptions["perform"] = async function* ({ timeoutMs }, signal) {
        resolve(timeoutMs);
        await once(signal, "abort");
        return {};
      };
      open({ perform });
    });
    const answer = askNode(directory, { ...REQUEST, timeoutMs: 50 }, never).next();
    await rejects(answer, { code: "silent", message: /for 0.05 s/ });
    equal(await asked, 50);
  });

  it("serves a bounded number of operators", async () => {
    open();
    const sockets = [];
    for (let count = 0; count < LIMITS.operatorsMax; count++) sockets.push(await dial());
    await rejects(ask(), { code: "busy" });
    const ended = sockets.map((socket) => once(socket, "close"));
    for (const socket of sockets) socket.destroy();
    await Promise.all(ended);
  });

  it("is for this user alone, also in a folder that a mount gave another mode", async () => {
    mkdirSync(join(directory, "operate"));
    chmodSync(join(directory, "operate"), 0o775);
    open();
    equal(statSync(join(directory, "operate")).mode & 0o777, 0o700);
    deepEqual((await ask()).result, { request: REQUEST });
  });

  it("is closed while the directory is not in use, so that its disk can be unmounted", async () => {
    const hold = { path: directory, isInUse: true };
    open({ directory: hold, checkEveryMs: 10 });
    const gone = once(await dial(), "close");
    hold.isInUse = false;
    await gone;
    await rejects(ask(), { code: "no-node" });
    hold.isInUse = true;
    while (!existsSync(join(directory, "operate", "node.sock"))) await scope.sleep(10);
    deepEqual((await ask()).result, { request: REQUEST });
  });

  it("is not opened if a file has its place", () => {
    writeFileSync(join(directory, "operate"), "");
    open();
    match(warnings.join(), /is not a directory: remove it/);
  });

  it("takes the place of a killed node's socket", async () => {
    mkdirSync(join(directory, "operate"), { mode: 0o700 });
    writeFileSync(join(directory, "operate", "node.sock"), "");
    open();
    deepEqual((await ask()).result, { request: REQUEST });
  });

  it("works in a folder whose path is too long for a socket", { skip: process.platform !== "linux" }, async () => {
    const long = join(directory, "x".repeat(120));
    mkdirSync(long);
    const desk = open({}, long);
    deepEqual((await ask(long)).result, { request: REQUEST });
    desk.close();
    ok(!existsSync(join(long, "operate")));
  });
});
