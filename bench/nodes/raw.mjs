// The baseline of every network benchmark: plain node:tls with TLS 1.3, Ed25519 certificates at both ends, and no resumption.
import { constants } from "node:crypto";
import { connect, createSecureContext, createServer } from "node:tls";
import { echoRateOf, internals, medianOf, nowUs, turn } from "./measure.mjs";

const ECHO = "bench/echo";
const SINK = "bench/sink";
const HELLO = "bench/hello";
const MODES = { [ECHO]: echo, [SINK]: sink, [HELLO]: hello };

/** A key and a certificate like ours, since the size of other ones would be measured, too. No session is resumed, as with ours. */
async function credentials() {
  const { Identity, makeCredentials, realEnv } = await internals();
  const env = realEnv();
  const { key, cert } = makeCredentials(Identity.fromSeed(env.random.bytes(32)));
  return { key, cert, minVersion: "TLSv1.3", sigalgs: "ed25519", secureOptions: constants.SSL_OP_NO_TICKET };
}

export class RawServer {
  #server;
  #port;
  #sockets = new Set();

  async start() {
    const protocols = { ALPNProtocols: Object.keys(MODES), requestCert: true, rejectUnauthorized: false };
    this.#server = createServer({ ...(await credentials()), ...protocols });
    this.#server.on("secureConnection", (socket) => {
      socket.setNoDelay(true);
      socket.on("error", () => {});
      this.#sockets.add(socket);
      socket.once("close", () => this.#sockets.delete(socket));
      MODES[socket.alpnProtocol]?.(socket);
    });
    await new Promise((resolve) => this.#server.listen(0, "127.0.0.1", resolve));
    this.#port = this.#server.address().port;
  }

  port() {
    return this.#port;
  }

  /** Ends the server and all its connections. @returns the time at which that began */
  close() {
    const beganUs = nowUs();
    this.#server.close();
    for (const socket of this.#sockets) socket.destroy();
    return beganUs;
  }
}

function echo(socket) {
  socket.on("data", (bytes) => socket.write(bytes));
}

/** Reads bytes. The first four say how many will come, and one byte goes back when all are here. */
function sink(socket) {
  let left;
  socket.on("data", (bytes) => {
    left = left === undefined ? bytes.readUInt32BE(0) + 4 - bytes.length : left - bytes.length;
    if (left === 0) socket.write(Buffer.alloc(1));
  });
}

function hello(socket) {
  socket.write(Buffer.alloc(1));
}

export class RawClient {
  #context;
  #echo;

  async start() {
    this.#context = createSecureContext(await credentials());
  }

  /** The median round trip of `bytes` there and back, in microseconds. */
  async pingPong(port, { bytes, durationMs }) {
    this.#echo ??= await this.#open(port, ECHO);
    const socket = this.#echo;
    const message = Buffer.alloc(bytes, 1);
    let left = 0;
    let done;
    socket.removeAllListeners("data");
    socket.on("data", (chunk) => {
      left -= chunk.length;
      if (left === 0) done();
    });
    const once = () =>
      new Promise((resolve) => {
        done = resolve;
        left = bytes;
        socket.write(message);
      });
    return medianOf(once, { durationMs });
  }

  /** Pipelines echo calls on one socket. Replies match requests by their order, and the requests of one tick leave in one write. */
  async calls(port, shape) {
    const socket = await this.#open(port, ECHO);
    const waiting = [];
    let received = 0;
    socket.on("data", (chunk) => {
      for (received += chunk.length; received >= shape.bytes; received -= shape.bytes) waiting.shift()(shape.bytes);
    });
    const call = (request) =>
      new Promise((resolve) => {
        waiting.push(resolve);
        if (socket.writableCorked === 0) {
          socket.cork();
          process.nextTick(() => socket.uncork());
        }
        socket.write(request);
      });
    const rate = await echoRateOf(call, (length) => length, shape);
    socket.destroy();
    return rate;
  }

  /** Sends messages. Those of one turn are corked. @returns messages per second, until the other side has all */
  async stream(port, { bytes, count, perTurn }) {
    const socket = await this.#open(port, SINK);
    const message = Buffer.alloc(bytes, 1);
    const total = Buffer.alloc(4);
    total.writeUInt32BE(bytes * count);
    const received = new Promise((resolve) => socket.once("data", resolve));
    const began = performance.now();
    socket.write(total);
    for (let sent = 0; sent < count; ) {
      socket.cork();
      let hasRoom = true;
      for (const end = Math.min(count, sent + perTurn); sent < end; sent++) hasRoom = socket.write(message);
      socket.uncork();
      if (hasRoom || socket.writableLength === 0) await turn();
      else await new Promise((resolve) => socket.once("drain", resolve));
    }
    await received;
    const ms = performance.now() - began;
    socket.destroy();
    return (count / ms) * 1000;
  }

  /** The median time of a connection up to the first byte from the other side, in microseconds. */
  async connect(port, { count }) {
    const once = async () => {
      const socket = await this.#open(port, HELLO);
      await new Promise((resolve) => socket.once("data", resolve));
      socket.destroy();
    };
    return medianOf(once, { count, durationMs: 10_000 });
  }

  /** Opens a connection to each of these ports. @returns the time in milliseconds */
  async mesh(ports) {
    const began = performance.now();
    const sockets = await Promise.all(ports.map((port) => this.#open(port, ECHO)));
    const ms = performance.now() - began;
    for (const socket of sockets) socket.destroy();
    return ms;
  }

  /** Talks to the first server. Once that closes, or is silent for so long, asks the second one. `answered` gives the time of its answer. */
  async watch(ports, { silenceMs }) {
    const first = await this.#open(ports[0], ECHO);
    const ping = setInterval(() => first.write("ping"), 5);
    let silence;
    this.answer = new Promise((resolve) => {
      const turnAway = async () => {
        clearInterval(ping);
        clearTimeout(silence);
        const second = await this.#open(ports[1], ECHO);
        second.once("data", () => {
          resolve(nowUs());
          second.destroy();
        });
        second.write("ping");
      };
      const onSilence = () => first.destroy();
      silence = setTimeout(onSilence, silenceMs);
      first.on("data", () => silence.refresh());
      first.once("close", turnAway);
    });
    await new Promise((resolve) => first.once("data", resolve));
  }

  answered() {
    return this.answer;
  }

  #open(port, protocol) {
    return new Promise((resolve, reject) => {
      const socket = connect({
        port,
        host: "127.0.0.1",
        secureContext: this.#context,
        ALPNProtocols: [protocol],
        rejectUnauthorized: false,
      });
      socket.setNoDelay(true);
      socket.once("error", reject);
      socket.once("secureConnect", () => {
        socket.off("error", reject);
        socket.on("error", () => {});
        resolve(socket);
      });
    });
  }
}
