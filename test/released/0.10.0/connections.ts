// The samples of paced links and hole punching. These formats have no codec, so their writers run against stand-ins.
import { hash, hashBytes, type PeerId } from "../../../src/identity/index.ts";
import { MovableConnection } from "../../../src/transport/punching/movable-connection.ts";
import { introduceLegs, targetOf } from "../../../src/transport/tls/punch.ts";
import type { Connection } from "../../../src/transport/types.ts";
import { KIND } from "../../../src/wire/frames.ts";
import type { ByteStreamHandlers } from "../../../src/wire/index.ts";
import { FramePacer } from "../../../src/wire/pacer.ts";
import { hex } from "../recordings.ts";
import { exact } from "../samples.ts";

/** The frames in which a paced link sends a large one, as `kind:payload`, with only the length of a long payload. */
export function piecesOfFrame(): string {
  const frames: string[] = [];
  const add = (kind: number, payload: Uint8Array) =>
    frames.push(`${kind}:${payload.length > 16 ? payload.length : hex(payload)}`);
  const window = { room: 1, refresh() {}, onSent() {}, takeMark: () => true };
  new FramePacer(window as never, { add } as never, { watch() {} } as never, () => {}).add(
    KIND.first,
    new Uint8Array(20_000),
  );
  return frames.join(" ");
}

export const INTRODUCTION = exact(
  { host: "203.0.113.7", port: 40_000 },
  ({ host, port }) => {
    let text = "";
    const write = (written: string) => void (text = written);
    const leg = { tcp: { remoteAddress: host, remotePort: port, resume: () => ({ write }) } };
    introduceLegs(leg as never, leg as never);
    return Buffer.from(text, "latin1");
  },
  (bytes) => targetOf(Buffer.from(bytes).toString("latin1"), 4),
);

function scripted(relay?: PeerId) {
  let handlers: ByteStreamHandlers | undefined;
  const writes: Uint8Array[] = [];
  const parts: Partial<Connection> = {
    ...{ relay, pause() {}, resume() {}, end() {}, destroy() {} },
    start: (given) => void (handlers = given),
    write: (bytes) => writes.push(bytes) > 0,
    exportKey: (label, context, length) => hashBytes(label, context).subarray(0, length),
  };
  return { connection: parts as Connection, writes, deliver: (bytes: Uint8Array) => handlers?.onData(bytes) };
}

function relayed() {
  const [circuit, stream] = [scripted(hash("relay") as PeerId), scripted()];
  const movable = MovableConnection.ifRelayed(circuit.connection) as MovableConnection;
  movable.start({ onData() {}, onEnd() {}, onDrain() {}, onClose() {} });
  return { circuit, stream, movable };
}

/** Its value is the number of bytes that the receiver reads from the circuit before it leaves the relay. */
export const MOVE_HEADER = exact(
  300,
  (count) => {
    const { stream, movable } = relayed();
    movable.write(new Uint8Array(count));
    movable.move(() => stream.connection);
    return Buffer.concat(stream.writes);
  },
  (header) => {
    const { circuit, stream, movable } = relayed();
    MovableConnection.accept(stream.connection, () => [movable]);
    stream.deliver(header);
    for (let count = 0; count < 1_000; count++) circuit.deliver(new Uint8Array(1));
    return movable.relayed.receivedBytes;
  },
);
