// A web application with sessions, a rate limit, a cache, a mail queue and socket.io, shared by all its pm2 workers. See README.md in this folder.
import { once } from "node:events";
import { createServer } from "node:http";
import express from "express";
import { rateLimit } from "express-rate-limit";
import session from "express-session";
import { Keyv } from "keyv";
import { defineMap, defineQueue, Network } from "mosaik";
import { keyvStore, rateLimitStore, sessionStore, socketAdapter } from "mosaik/adapters";
import { closeServer, handler } from "mosaik/http";
import { Server } from "socket.io";
import { ClusterAdapterWithHeartbeat } from "socket.io-adapter";

// pm2 only logs a failed start, and would show this worker as online. Exit, so that it starts another.
process.on("unhandledRejection", (error) => {
  console.error(error);
  process.exit(1);
});

const network = await Network.fromEnv("web-app");
const web = network.collections.join("web");
const notes = web.collection(defineMap("notes"));
const cache = new Keyv({ store: keyvStore(web, { evictAboveBytes: 16 * 1024 * 1024 }) });
cache.on("error", (error) => console.error(error));

// Any worker may send a mail. If the handler throws, the job is retried after 1 s, 2 s, 4 s and so on.
const mails = web.collection(defineQueue("mails"));
mails.work(sendMail, { concurrency: 10, attempts: 8 });

/** Replace this with your mail client. It fails every first attempt, to show the retry. */
async function sendMail({ value: { to, text }, attempt }) {
  if (attempt === 1) throw new Error("the mail server is busy");
  console.log(`mail to ${to}: ${text}`);
}

const app = express();
const server = createServer(app);
// Long polling would need sticky sessions, which pm2 does not have.
const io = new Server(server, {
  transports: ["websocket"],
  adapter: socketAdapter(ClusterAdapterWithHeartbeat, network),
});

app.use(handler(network)); // /livez and /readyz
app.use(
  rateLimit({
    windowMs: 60_000,
    limit: Number(process.env.RATE_LIMIT ?? 600),
    store: rateLimitStore(web, { name: "rate-limit" }),
  }),
);
const secret = process.env.COOKIE_SECRET ?? "only to try it out";
app.use(session({ store: sessionStore(session.Store, web), secret, resave: false, saveUninitialized: false }));

app.post("/login/:user", ({ params, session }, response, next) => {
  session.user = params.user;
  // Saving before the response means that a client never gets a cookie for a session that was not stored.
  session.save((error) => (error ? next(error) : response.json({ user: session.user })));
});

app.use(({ session }, response, next) => {
  if (session.user === undefined) response.status(401).json({ error: "log in first: POST /login/NAME" });
  else next();
});

app.get("/me", ({ session }, response) => response.json({ user: session.user, worker: process.pid }));

app.put("/notes/:id", express.text({ type: "*/*" }), async ({ params, session, body = "" }, response) => {
  const note = { id: params.id, user: session.user, text: body };
  await notes.set(note.id, note);
  io.emit("note", note); // to the clients of all workers
  response.json(note);
});

app.get("/notes", async (_, response) => {
  await web.sync(); // catch up with writes acknowledged by any worker
  response.json([...notes.values()]);
});

app.post("/invite/:to", async ({ params: { to }, session: { user } }, response) => {
  const { result } = await mails.add({ to, text: `${user} invites you`, user });
  response.json({ id: result.id }); // the job is stored, and outlives this worker
});

app.get("/mails/:id", async ({ params, session }, response) => {
  await web.sync();
  const job = mails.get(params.id);
  if (job?.value.user !== session.user) response.status(404).json({ error: "no such mail" });
  else response.json({ state: job.state, attempts: job.attempts });
});

app.get("/stats", async ({ session: { user } }, response) => {
  let stats = await cache.get(user);
  if (stats === undefined) {
    stats = { user, notes: notes.size }; // your slow query goes here
    await cache.set(user, stats, 5_000);
  }
  response.json(stats);
});

// `pm2 start` waits for each worker before it starts the next, but a new group needs all of them. If no leader is known by then, let pm2 continue.
setTimeout(() => web.term === 0 && process.send?.("ready"), 2_000);
await network.when.ready();
await once(server.listen(Number(process.env.PORT ?? 8080), process.env.HOST ?? "127.0.0.1"), "listening");
process.send?.("ready"); // pm2 may now stop the worker that this one replaces

process.once("SIGINT", async () => {
  io.engine.close(); // this worker's clients reconnect to another
  await closeServer(server, { timeoutMs: 4_000 });
  await io.close(); // only now, because the last requests may still emit events
  await network.close(); // lets running jobs finish first
  process.exit();
});
process.on("message", (message) => message === "shutdown" && process.emit("SIGINT", "SIGINT")); // pm2 on Windows
