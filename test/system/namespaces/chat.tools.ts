// examples/chat at a real terminal. chat-scenarios.ts has the slow cases.
import { deepEqual, doesNotMatch, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import { ChatWindow, COLUMNS } from "./chat-window.ts";
import { eventually } from "./eventually.ts";
import { Namespaces } from "./namespaces.ts";

test("the chat shows history and presence, keeps the typed line intact, and prints no escape sequences", async (t) => {
  const world = new Namespaces();
  t.after(() => world.close());
  const lan = await world.lan("10.0.1");
  const ada = await ChatWindow.open(await world.host(lan), "ada");
  const secret = await ada.secret();
  ada.say("first");
  await ada.shows(/^<ada> first$/m);
  // Readline would interpret an escape sequence as a key, so this participant types into a pipe.
  const bob = (await world.host(lan)).spawnProgram("examples/chat/main.ts", [secret, "--name", "bob"]);
  let bobsOutput = "";
  bob.stdout?.on("data", (text) => (bobsOutput += text));
  await ada.shows(/\* bob is here/);

  const draft = "wraps around ".repeat(COLUMNS / 5);
  ada.type(`${draft}!`);
  ada.press("Left");
  await ada.shows(/around !$/);
  bob.stdin?.write("\x1b[2J\u009b1A\u202ehello\n");
  await ada.shows(/hello\n.*!$/);
  ada.type("?");
  await ada.shows(/\?!$/);
  ada.press("Enter");
  await ada.shows(/\?!\n>$/);
  // With the prompt, these double-width characters fill two rows exactly.
  const fullRows = "漢".repeat(COLUMNS - 1);
  ada.say(fullRows);
  await ada.shows(/<ada> 漢+\n>$/);
  ada.say("/help");
  ada.say("/woh");
  ada.say("/who");
  await ada.shows(/\* here: /);
  deepEqual(ada.screen.split("* bob is here\n")[1]?.split("\n"), [
    "<bob> \uFFFD[2J\uFFFD1A\uFFFDhello",
    `<ada> ${draft}?!`,
    `<ada> ${fullRows}`,
    "* /who lists the participants, and /quit or Ctrl-C leaves.",
    "* not sent: unknown command, see /help",
    "* here: ada, bob",
    ">",
  ]);

  ada.press("C-c");
  await eventually(() => ok(/<ada> first\n.*\n\* ada left\n/s.test(bobsOutput), bobsOutput));
  await eventually(() => ok(!ada.isRunning));
  doesNotMatch(ada.screen, /Error/);
  bob.stdin?.end();
  await eventually(() => equal(bob.exitCode, 0));
});
