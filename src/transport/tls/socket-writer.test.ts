import { deepEqual, equal } from "node:assert/strict";
import { describe, it } from "node:test";
import { SocketWriter } from "./socket-writer.ts";

/** A socket that finishes a write when the test says so. */
class FakeSocket {
  readonly taken: Uint8Array[] = [];
  writable = true;
  ends = 0;
  #done: () => void = () => {};

  /** The number of parts that it had taken at each `cork` and `uncork`. */
  readonly corks: number[] = [];

  write(bytes: Uint8Array, done: () => void = () => {}): boolean {
    this.taken.push(bytes);
    this.#done = done;
    return true;
  }

  cork(): void {
    this.corks.push(this.taken.length);
  }

  uncork(): void {
    this.cork();
  }

  end(): void {
    this.ends++;
    this.writable = false;
  }

  done(): void {
    const done = this.#done;
    this.#done = () => {};
    done();
  }
}

function bench(): { socket: FakeSocket; writes: SocketWriter; heard: number[] } {
  const socket = new FakeSocket();
  const heard: number[] = [];
  const writes: SocketWriter = new SocketWriter(socket as never, () => heard.push(writes.bytes));
  return { socket, writes, heard };
}

const bytesOf = (length: number, fill: number): Uint8Array => new Uint8Array(length).fill(fill);

describe("the writes of a socket", () => {
  it("go one at a time, long ones as they are and short ones together", () => {
    const { socket, writes, heard } = bench();
    const added = [10, 20_000, 5, 6, 16_000, 400, 30_000, 1].map(bytesOf);
    for (const bytes of added) writes.add(bytes);
    equal(socket.taken.length, 1);
    equal(writes.bytes, 66_422);
    while (writes.bytes > 0) socket.done();
    deepEqual(Buffer.concat(socket.taken), Buffer.concat(added));
    deepEqual(
      socket.taken.map(({ length }) => length),
      [10, 20_000, 16_011, 400, 30_000, 1],
    );
    equal(socket.taken[1], added[1], "not copied");
    deepEqual(heard.at(-1), 0);
  });

  it("join the parts of a frame if the socket is idle, and keep their order if it is not", () => {
    const { socket, writes, heard } = bench();
    const added = [6, 30_000, 7, 40_000].map(bytesOf);
    writes.addAll(added.slice(0, 2));
    writes.addAll(added.slice(2));
    deepEqual([socket.corks, writes.bytes], [[0, 2], 70_013]);
    while (writes.bytes > 0) socket.done();
    deepEqual([socket.taken, heard], [added, [40_007, 40_000, 0]]);
  });

  it("report how much of a very long one the peer has received", () => {
    const { socket, writes, heard } = bench();
    const long = Buffer.from(Array.from({ length: 300_000 }, (_, i) => i % 251));
    writes.add(long);
    writes.add(bytesOf(5, 1));
    equal(writes.bytes, 300_005);
    while (writes.bytes > 0) socket.done();
    deepEqual(heard, [168_933, 37_861, 5, 0]);
    deepEqual(Buffer.concat(socket.taken), Buffer.concat([long, bytesOf(5, 1)]));
  });

  it("end the socket after all that was added, and take nothing more", () => {
    const { socket, writes } = bench();
    writes.add(bytesOf(1, 1));
    writes.add(bytesOf(1, 2));
    writes.end();
    writes.add(bytesOf(1, 3));
    equal(socket.ends, 0);
    socket.done();
    equal(socket.ends, 0);
    socket.done();
    equal(socket.ends, 1);
    deepEqual([...Buffer.concat(socket.taken)], [1, 2]);
  });

  it("forget what waits when the socket is gone", () => {
    const { socket, writes, heard } = bench();
    for (let i = 0; i < 3; i++) writes.add(bytesOf(20_000, i));
    socket.writable = false;
    socket.done();
    equal(writes.bytes, 0);
    deepEqual(heard, [0]);
    equal(socket.taken.length, 1);
  });

  it("end at once when nothing is on its way", () => {
    const { socket, writes } = bench();
    writes.end();
    equal(socket.ends, 1);
  });

  it("stop when the socket breaks", () => {
    const { socket, writes } = bench();
    writes.add(bytesOf(1, 1));
    writes.add(bytesOf(1, 2));
    socket.writable = false;
    socket.done();
    equal(socket.taken.length, 1);
  });
});
