// A group chat for the terminal, without a server. See README.md in this folder.
//
//   node --import tsx examples/chat/main.ts [SECRET] [--name NAME] [--via mdns|dht|HOST:PORT]
import { randomBytes } from "node:crypto";
import { parseArgs } from "node:util";
import { Network } from "mosaik";
import { Room } from "./room.ts";
import { Terminal } from "./terminal.ts";

const COMMAND = "node --import tsx examples/chat/main.ts";
const HELP = "* /who lists the participants, and /quit or Ctrl-C leaves.";
const TEXT_MAX = 2_000;

const { name, via, secret, network } = await start().catch((error: Error) => {
  console.error(`${error.message}\nusage: ${COMMAND} [SECRET] [--name NAME] [--via mdns|dht|HOST:PORT]`);
  process.exit(2);
});

const terminal = new Terminal(onLine, quit);
const room = new Room(network, name, {
  message: ({ atMs, name, text }) => terminal.print(`${new Date(atMs).toTimeString().slice(0, 5)} <${name}> ${text}`),
  presence: (name, isHere) => terminal.print(`* ${name} ${isHere ? "is here" : "left"}`),
  connection(isOnline) {
    terminal.setPrompt(isOnline ? "> " : "(connecting) > ");
    if (isOnline) explained.clear();
    else explainProblems();
  },
});
const explained = new Set<string>();
let isQuitting = false;
for (const signal of ["SIGHUP", "SIGINT", "SIGTERM"]) process.on(signal, quit);

terminal.print("* Anyone who runs this command joins the room and can read its history:");
terminal.print(`    ${COMMAND} ${secret}${via === "mdns" ? "" : ` --via ${via}`}`);
terminal.print(HELP);
await room.run();
await network.close(); // passes the room on to the others
process.exit();

async function start() {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: { name: { type: "string" }, via: { type: "string" } },
  });
  if (positionals.length > 1) throw new Error(`expected one secret, got ${positionals.length} arguments`);
  const { name = process.env["USER"] ?? "anonymous", via = "mdns" } = values;
  const secret = positionals[0] ?? process.env["MOSAIK_SECRET"] ?? randomBytes(16).toString("hex");
  // Log lines would land in the middle of the prompt, so `explainProblems` shows what matters instead.
  // The history ends when the last participant leaves.
  const network = await Network.create("chat", {
    secret,
    bootstrap: via,
    nodeName: name,
    storage: "memory",
    logger: false,
  });
  return { name, via, secret, network };
}

function onLine(line: string): void {
  const text = line.trim();
  if (text === "") return;
  if (text === "/quit") void quit();
  else if (text === "/who") terminal.print(`* here: ${room.names.join(", ") || "nobody yet"}`);
  else if (text === "/help") terminal.print(HELP);
  else if (/^\/\w*(\s|$)/.test(text)) terminal.print("* not sent: unknown command, see /help");
  else if (text.length > TEXT_MAX) terminal.print(`* not sent: ${text.length} characters, the limit is ${TEXT_MAX}`);
  else {
    if (!room.isOnline) terminal.print(`* queued until the room is connected: ${text}`);
    room.say(text);
  }
}

/** Shows each problem that has kept the room offline for a while, once. */
function explainProblems(): void {
  const { problems } = network.status();
  for (const { code, message, sinceMs } of problems) {
    if (code === "waiting" && problems.length > 1) continue; // the other problem is the cause
    if (Date.now() - sinceMs < 10_000 || explained.has(code)) continue;
    explained.add(code);
    terminal.print(`* ${message}`);
  }
}

async function quit(): Promise<void> {
  if (isQuitting) return;
  isQuitting = true;
  const lost = await room.close();
  if (lost > 0) terminal.print(`* undelivered messages: ${lost}`);
}
