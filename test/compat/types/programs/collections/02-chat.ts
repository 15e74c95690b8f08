// A group chat: presence without a custom loop, a capped history, and a reader that resumes where it left off.

import { readFile, rename, writeFile } from "node:fs/promises";
import { createInterface } from "node:readline";
import { defineList, defineMap, Network } from "mosaik";

const [nick = "anon", room = "lobby", bootstrap] = process.argv.slice(2);
const Users = defineMap<string, { nick: string }>("users");
const Messages = defineList<{ nick: string; text: string }>("messages", { maxLength: 10_000 });

const network = await Network.create(`chat/${room}`, { bootstrap, secret: process.env["CHAT_SECRET"] });
const chat = network.collections.join("chat", { expect: 1 });
const users = chat.collection(Users);
const messages = chat.collection(Messages);
await chat.when.online();
await users.set(network.peerId, { nick }, { leaseMs: 15_000 }); // others forget us 15 seconds after we are gone
console.log(`${users.size} here: ${[...users.values()].map((user) => user.nick).join(", ")}`);

await Promise.race([greet(), print(), read()]);

async function greet(): Promise<void> {
  for await (const change of users.watch()) console.log(change.value.nick, change.type === "set" ? "joined" : "left");
}
async function print(): Promise<void> {
  const since = Number(await readFile("last", "utf8").catch(() => "0"));
  for await (const change of messages.watch({ since })) {
    if (change.type === "reset") console.log("... earlier messages are gone");
    else if (change.type === "insert") console.log(`${change.value.nick}: ${change.value.text}`);
    await writeFile("last.new", String(change.position));
    await rename("last.new", "last"); // a crash leaves one position or the other, and no empty file
  }
}
async function read(): Promise<void> {
  for await (const text of createInterface({ input: process.stdin })) await messages.push({ nick, text });
}
