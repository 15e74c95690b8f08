import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { createBullBoard } from "@bull-board/api";
import { BaseAdapter } from "@bull-board/api/dist/queueAdapters/base.js";
import { ExpressAdapter } from "@bull-board/express";
import express from "express";
import { type BullBoardOptions, bullBoardAdapter } from "../../../src/adapters/index.ts";
import { defineQueue, type Queue, Rejection } from "../../../src/index.ts";
import type { LocalCollections } from "../../../src/testing/index.ts";

export type Mails = Queue<unknown, unknown>;

export interface Board extends AsyncDisposable {
  readonly url: string;
  /** @param path - after `/api/` */
  // biome-ignore lint/suspicious/noExplicitAny: the tests compare these bodies with what they expect
  ask(method: string, path: string, body?: object): Promise<{ readonly status: number; readonly body: any }>;
}

/** Serves Bull Board, which checks each response against its own schemas. */
export async function openBoard(queue: Mails, options: BullBoardOptions<unknown> = {}): Promise<Board> {
  const serverAdapter = new ExpressAdapter();
  const queues = [bullBoardAdapter(BaseAdapter, queue, options)];
  createBullBoard({ queues, serverAdapter, options: { validateResponses: true } });
  const server = express().use(serverAdapter.getRouter()).listen(0, "127.0.0.1");
  // A test may block the event loop for longer than the default, which would close a connection as it is reused.
  server.keepAliveTimeout = 0;
  await once(server, "listening");
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return {
    url,
    async ask(method, path, body) {
      const headers = { "content-type": "application/json" };
      const response = await fetch(`${url}/api/${path}`, { method, headers, body: body ? JSON.stringify(body) : null });
      return { status: response.status, body: JSON.parse((await response.text()) || "null") };
    },
    async [Symbol.asyncDispose]() {
      server.close().closeAllConnections();
    },
  };
}

/** The queue `mails`, with one job in each state. A job's id is its state. The only worker stays busy with the running job. */
export async function jobInEachState(shop: LocalCollections): Promise<Mails> {
  const mails = shop.collection(defineQueue<unknown, unknown>("mails"));
  mails.work(
    async (job) => {
      if (job.id === "failed") throw new Rejection("no-mailbox", { code: 550 });
      if (job.id === "delayed") throw new Error("the mail server is down");
      if (job.id === "done") return { bytes: 5n };
      await job.save(40);
      return once(job.signal, "abort");
    },
    { backoffMs: 60_000 },
  );
  for (const id of ["done", "failed", "delayed", "running"]) await mails.add({ to: `${id}@example.com` }, { id });
  await shop.when.matches(() => mails.get("running")?.progress === 40);
  await mails.add({ to: "ada@example.com" }, { id: "waiting", key: "ada", priority: 2 });
  await mails.add({ to: "bob@example.com" }, { id: "blocked", after: [{ queue: "mails", id: "waiting" }] });
  await mails.add({ to: "eve@example.com" }, { id: "cancelled" });
  await mails.cancel("cancelled");
  return mails;
}
