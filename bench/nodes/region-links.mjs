// A TCP proxy that puts processes in regions. Each direction between two regions is one link with a delay and a bandwidth, which all its connections
// share. Every connection comes from 127.0.0.1, so the proxy looks up in Linux's /proc which process owns each end.
import { once } from "node:events";
import { readdirSync, readFileSync, readlinkSync } from "node:fs";
import { connect, createServer } from "node:net";

const SOCKET = { noDelay: true, allowHalfOpen: true };
/** Connections take turns in pieces of this size. */
const PIECE_BYTES = 16 * 1024;
/** The queue of a router. More bytes wait in the sender's socket. */
const QUEUE_MS = 50;

export class RegionLinks {
  #roundTripsMs;
  #bytesPerMs = Number.POSITIVE_INFINITY;
  #regions = new Map();
  #links = new Map();

  /** @param roundTripsMs - a row for each region, with its round trip to each region */
  constructor({ roundTripsMs }) {
    this.#roundTripsMs = roundTripsMs;
  }

  place(pid, region) {
    this.#regions.set(pid, region);
  }

  /** Applies to each direction of every link. Without an argument, there is no limit. */
  setBandwidth(mbitPerSecond = Number.POSITIVE_INFINITY) {
    this.#bytesPerMs = mbitPerSecond * 125;
  }

  /** Returns the most bytes that one link has carried since the previous call. */
  takeBusiestBytes() {
    const links = [...this.#links.values()];
    const most = Math.max(0, ...links.map(({ bytes }) => bytes));
    for (const link of links) link.bytes = 0;
    return most;
  }

  /** @returns a new port that leads to `port` */
  async route(port) {
    const server = createServer(SOCKET, (near) => {
      const [from, to] = [this.#regionAt(near.remotePort), this.#regionAt(port)];
      if (from === undefined || to === undefined) return void near.destroy();
      const far = connect({ ...SOCKET, port, host: "127.0.0.1" });
      this.#forward(near, far, this.#linkOf(from, to));
      this.#forward(far, near, this.#linkOf(to, from));
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    return server.address().port;
  }

  #regionAt(port) {
    const sockets = socketsAt(port);
    for (const [pid, region] of this.#regions) if (filesOf(pid).some((file) => sockets.has(file))) return region;
    return undefined;
  }

  #linkOf(from, to) {
    const key = `${from} ${to}`;
    if (!this.#links.has(key)) this.#links.set(key, new Link(this.#roundTripsMs[from][to] / 2));
    return this.#links.get(key);
  }

  async #forward(from, to, link) {
    // The loop below reports the error, and must not destroy a socket that still has bytes to write.
    from.on("error", () => {});
    try {
      for await (const chunk of from.iterator({ destroyOnReturn: false })) {
        for (let start = 0; start < chunk.length; start += PIECE_BYTES) {
          const piece = chunk.subarray(start, start + PIECE_BYTES);
          const queuedMs = link.send(piece.length, this.#bytesPerMs, () => to.write(piece));
          if (queuedMs > QUEUE_MS) await new Promise((resolve) => setTimeout(resolve, queuedMs - QUEUE_MS));
        }
      }
      link.send(0, this.#bytesPerMs, () => to.end());
    } catch {
      link.send(0, this.#bytesPerMs, () => to.destroy());
    }
  }
}

class Link {
  bytes = 0;
  #delayMs;
  #freeAtMs = 0;
  #inFlight = [];

  constructor(delayMs) {
    this.#delayMs = delayMs;
  }

  /** Calls `arrive` once the bytes have crossed the link. @returns the milliseconds until they have left */
  send(bytes, bytesPerMs, arrive) {
    const nowMs = performance.now();
    this.bytes += bytes;
    this.#freeAtMs = Math.max(this.#freeAtMs, nowMs) + bytes / bytesPerMs;
    if (this.#inFlight.push({ dueMs: this.#freeAtMs + this.#delayMs, arrive }) === 1) this.#deliver();
    return this.#freeAtMs - nowMs;
  }

  #deliver() {
    while (this.#inFlight[0]?.dueMs <= performance.now()) this.#inFlight.shift().arrive();
    if (this.#inFlight.length > 0) setTimeout(() => this.#deliver(), this.#inFlight[0].dueMs - performance.now());
  }
}

/** The sockets with this local port, named as in /proc/PID/fd. */
function socketsAt(port) {
  const lines = readFileSync("/proc/net/tcp", "utf8").trim().split("\n").slice(1);
  const rows = lines.map((line) => line.trim().split(/\s+/));
  return new Set(
    rows.filter((row) => Number.parseInt(row[1].split(":")[1], 16) === port).map((row) => `socket:[${row[9]}]`),
  );
}

function filesOf(pid) {
  return unlessGone(() => readdirSync(`/proc/${pid}/fd`), []).map((fd) =>
    unlessGone(() => readlinkSync(`/proc/${pid}/fd/${fd}`), ""),
  );
}

function unlessGone(read, fallback) {
  try {
    return read();
  } catch (error) {
    if (error.code !== "ENOENT" && error.code !== "ESRCH") throw error;
    return fallback;
  }
}
