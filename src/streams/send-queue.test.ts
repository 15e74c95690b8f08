import { deepEqual, equal, rejects } from "node:assert/strict";
import { describe, it } from "node:test";
import { SendQueue } from "./send-queue.ts";

const MB = 1024 * 1024;

describe("sends that wait", () => {
  it("fail immediately if the signal is already aborted, without offering their value", async () => {
    const sends = new SendQueue<{ readonly name: string; readonly bytes: number }>();
    const reason = new Error("enough");
    const refused = rejects(sends.wait({ name: "ghost", bytes: 1 }, AbortSignal.abort(reason)), reason);
    const taken = sends.wait({ name: "real", bytes: 1 }, undefined);
    const offered: string[] = [];
    sends.serve(({ name }) => offered.push(name) > 0);
    deepEqual(offered, ["real"]);
    await Promise.all([refused, taken]);
  });

  it("are limited by their bytes, which are freed when one is taken or abandoned", async () => {
    const sends = new SendQueue<{ readonly bytes: number }>();
    const controller = new AbortController();
    const waiting: Promise<void>[] = [];
    while (sends.hasRoom)
      waiting.push(sends.wait({ bytes: 4 * MB }, waiting.length === 0 ? controller.signal : undefined));
    deepEqual([waiting.length, sends.size, sends.bytes], [32, 32, 128 * MB]);
    controller.abort(new Error("enough"));
    await rejects(waiting[0] as Promise<void>, /enough/);
    deepEqual([sends.hasRoom, sends.bytes], [true, 124 * MB]);
    let room = 10;
    sends.serve(() => room-- > 0);
    deepEqual([sends.size, sends.bytes], [21, 84 * MB]);
    sends.serve(() => true);
    equal(sends.bytes, 0);
    await Promise.all(waiting.slice(1));
  });
});
