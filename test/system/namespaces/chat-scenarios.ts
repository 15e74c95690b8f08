// examples/chat while people come and go in every way.
import { deepEqual, doesNotMatch, ok } from "node:assert/strict";
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { linesOf } from "../../support/children.ts";
import { findLibtorrent } from "../tools/programs.ts";
import { ChatWindow } from "./chat-window.ts";
import { eventually } from "./eventually.ts";
import { twoHomes } from "./member.ts";
import type { Namespaces } from "./namespaces.ts";

/** One participant speaks, and all of them see it. */
async function talk(text: string, speaker: ChatWindow, ...listeners: readonly ChatWindow[]): Promise<void> {
  speaker.say(text);
  for (const window of [speaker, ...listeners]) await window.shows(new RegExp(`^<${speaker.name}> ${text}$`, "m"));
}

export async function chatSurvivesDepartures(world: Namespaces, log: (step: string) => void): Promise<void> {
  const host = await world.host(await world.lan("10.0.1"));
  const ada = await ChatWindow.open(host, "ada");
  const secret = await ada.secret();
  await talk("one", ada);
  const bob = await ChatWindow.open(host, "bob", secret);
  await talk("two", bob, ada);

  log("kill -9 of the only voter in a room of two");
  ada.kill();
  await talk("three", bob);
  await bob.shows(/\* ada left/);

  log("kill -9 of the other participant in a room of two");
  const cyd = await ChatWindow.open(host, "cyd", secret);
  await talk("four", cyd, bob);
  cyd.kill();
  await bob.shows(/\* cyd left/);

  log("closing the voter's terminal");
  const dan = await ChatWindow.open(host, "dan", secret);
  await talk("five", dan, bob);
  bob.closeTerminal();
  await talk("six", dan);
  await eventually(() => ok(!bob.isRunning));

  log("kill -9 of three participants out of five");
  const [eve, ...others] = (await Promise.all(
    ["eve", "fay", "gus", "hal"].map((name) => ChatWindow.open(host, name, secret)),
  )) as [ChatWindow, ChatWindow, ChatWindow, ChatWindow];
  await talk("seven", eve, dan, ...others);
  await eventually(() => deepEqual(eve.screen.match(/is here/g)?.length, 5));
  const [fay, gus, hal] = others;
  await sleep(3_000); // the newcomers become voters, which the chat does not show
  for (const window of [dan, gus, hal]) window.kill();
  await talk("eight", fay, eve);

  log("a newcomer reads the whole history");
  const ivy = await ChatWindow.open(host, "ivy", secret);
  const history = "<ada> one,<bob> two,<bob> three,<cyd> four,<dan> five,<dan> six,<eve> seven,<fay> eight".split(",");
  for (const window of [ivy, eve, fay]) await eventually(() => deepEqual(window.messages, history));
  for (const name of ["dan", "gus", "hal"]) await eve.shows(new RegExp(`\\* ${name} left`));
  doesNotMatch(eve.screen, /\* (eve|fay) left/);
}

export async function chatMergesAfterPartition(world: Namespaces, log: (step: string) => void): Promise<void> {
  const lan = await world.lan("10.0.1");
  const [office, laptop] = [await world.host(lan), await world.host(lan)];
  const ada = await ChatWindow.open(office, "ada");
  const secret = await ada.secret();
  const [bob, cyd] = [await ChatWindow.open(office, "bob", secret), await ChatWindow.open(laptop, "cyd", secret)];
  await talk("together", cyd, ada, bob);
  await cyd.shows(/\* bob is here/);

  log("both sides of a partition keep talking");
  laptop.nft("table inet cut { chain i { type filter hook input priority 0; iifname eth0 drop; }; }");
  laptop.nft("table inet cut { chain o { type filter hook output priority 0; oifname eth0 drop; }; }");
  await Promise.all([talk("in the office", ada, bob), talk("on the train", cyd)]);
  await ada.shows(/\* cyd left/);

  log("the histories merge");
  laptop.nft("delete table inet cut");
  const history = ["<ada> in the office", "<cyd> on the train", "<cyd> together"];
  for (const window of [ada, bob, cyd])
    await eventually(() => deepEqual([...window.messages].sort(), history), 120_000);
  await talk("together again", bob, ada, cyd);
}

export async function chatMeetsThroughDht(world: Namespaces, log: (step: string) => void): Promise<void> {
  const { internet, server, left, right } = await twoHomes(world);
  const router = await world.host(internet);
  const args = ["test/system/namespaces/libtorrent-dht.py", router.address, "3"];
  await once(linesOf(router.spawn(findLibtorrent().path, args, { stdio: ["pipe", "pipe", "inherit"] })), "line");
  const via = `dht:${router.address}:6881`;
  const ada = await ChatWindow.open(left.host, "ada", "--via", via);
  const secret = await ada.secret();
  await talk("anyone", ada);

  log("a participant behind a different NAT cannot connect, and is shown why");
  const bob = await ChatWindow.open(right.host, "bob", secret, "--via", via);
  await bob.shows(/start a relay/);
  bob.say("me");

  log("a beacon announces itself in the DHT");
  server.spawnProgram("src/cli/index.ts", ["beacon", "--network", "chat", "--at", via], { MOSAIK_SECRET: secret });
  const history = ["<ada> anyone", "<bob> me"];
  for (const window of [ada, bob]) await eventually(() => deepEqual([...window.messages].sort(), history), 120_000);
}
