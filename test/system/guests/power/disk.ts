// A disk that records its writes and flushes. QEMU uses it over NBD, the network block device protocol.
import { closeSync, fstatSync, openSync, readSync, writeSync } from "node:fs";
import { createServer, type Server, type Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";

export interface Write {
  readonly offset: number;
  readonly data: Buffer;
}
export type DiskEvent = Write | "flush";

/** Gives a reply that was sent too early the time to arrive before the flush that it should have waited for. */
const FLUSH_MS = 5;

const GREETING = Buffer.from("NBDMAGICIHAVEOPT\x00\x03");
const OPTION = { go: 7, replyMagic: 0x3e889045565a9n, done: 1, info: 3, unsupported: 0x80000001 } as const;
const COMMAND = { read: 0, write: 1, disconnect: 2, flush: 3, replyMagic: 0x67446698 } as const;
/** Without this flag, the guest would take every write to be durable. */
const CAN_FLUSH = 0b101;

export class RecordingDisk {
  readonly events: DiskEvent[] = [];
  readonly #server: Server;

  constructor(image: string, socketPath: string) {
    this.#server = createServer(async (socket) => {
      const file = openSync(image, "r+");
      // A killed guest resets the connection. After any other error, the guest's request fails.
      await this.#serve(socket, file).catch(() => {});
      socket.destroy();
      closeSync(file);
    }).listen(socketPath);
  }

  async #serve(socket: Socket, file: number): Promise<void> {
    const take = readerOf(socket);
    await negotiate(socket, take, fstatSync(file).size);
    for (;;) {
      const request = await take(28);
      const command = request.readUInt16BE(6);
      const [offset, length] = [Number(request.readBigUInt64BE(16)), request.readUInt32BE(24)];
      if (command === COMMAND.disconnect) return;
      const result = Buffer.alloc(command === COMMAND.read ? length : 0);
      if (command === COMMAND.read) readSync(file, result, 0, length, offset);
      else if (command === COMMAND.write) {
        const write = { offset, data: await take(length) };
        applyWrites(file, [write]);
        this.events.push(write);
      } else if (command === COMMAND.flush) {
        await sleep(FLUSH_MS);
        this.events.push("flush");
      } else throw new Error(`unknown command ${command}`);
      socket.write(Buffer.concat([integer(COMMAND.replyMagic, 4), integer(0, 4), request.subarray(8, 16), result]));
    }
  }

  [Symbol.dispose](): void {
    this.#server.close();
  }
}

export function applyWrites(file: number, writes: readonly Write[]): void {
  for (const { offset, data } of writes) writeSync(file, data, 0, data.length, offset);
}

type Reader = (length: number) => Promise<Buffer>;

async function negotiate(socket: Socket, take: Reader, diskBytes: number): Promise<void> {
  socket.write(GREETING);
  await take(4);
  for (;;) {
    const header = await take(16);
    const option = header.readUInt32BE(8);
    await take(header.readUInt32BE(12));
    const reply = (type: number, ...fields: readonly Buffer[]): void => {
      const body = Buffer.concat(fields);
      const start = [integer(OPTION.replyMagic, 8), integer(option, 4), integer(type, 4), integer(body.length, 4)];
      socket.write(Buffer.concat([...start, body]));
    };
    if (option === OPTION.go) {
      reply(OPTION.info, integer(0, 2), integer(diskBytes, 8), integer(CAN_FLUSH, 2));
      return reply(OPTION.done);
    }
    reply(OPTION.unsupported);
  }
}

function readerOf(socket: Socket): Reader {
  const chunks: AsyncIterator<Buffer> = socket[Symbol.asyncIterator]();
  let rest = Buffer.alloc(0);
  return async (length) => {
    const parts: Buffer[] = [rest];
    for (let bytes = rest.length; bytes < length; ) {
      const { done, value } = await chunks.next();
      if (done) throw new Error("the guest has disconnected");
      parts.push(value);
      bytes += value.length;
    }
    const all = Buffer.concat(parts);
    rest = all.subarray(length);
    return all.subarray(0, length);
  };
}

const integer = (value: number | bigint, bytes: number): Buffer =>
  Buffer.from(value.toString(16).padStart(2 * bytes, "0"), "hex");
