// Commands under `mosaik leader` at a real pseudo-terminal, which script(1) provides. `mosaik lock` uses the same guard.
import { deepEqual, doesNotMatch, equal, ok } from "node:assert/strict";
import { spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { describe, it, type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { beforeGuardLoads } from "../../features/cli/mosaik.ts";
import { program } from "../../support/program.ts";
import { tool } from "./programs.ts";

const DEADLINE_MS = 60_000;
const quoted = (word: string): string => `'${word.replaceAll("'", `'\\''`)}'`;

function underLeader(...command: string[]): string {
  const { options, path } = program("src/cli/index.ts");
  const leader = "leader job --expect 1 --network terminal --listen 127.0.0.1:0 --".split(" ");
  return [process.execPath, ...options, path, ...leader, ...command].map(quoted).join(" ");
}

async function until(isDone: () => boolean, explain: () => string): Promise<void> {
  for (const endMs = Date.now() + DEADLINE_MS; !isDone(); await sleep(20)) ok(Date.now() < endMs, explain());
}

function atTerminal(t: TestContext, line: string, nodeOptions = "") {
  const env = { PATH: process.env["PATH"], SHELL: "/bin/sh", NODE_OPTIONS: nodeOptions };
  const script = spawn(tool("script").path, ["-qec", line, "/dev/null"], { env });
  t.after(() => script.kill("SIGKILL"));
  let screen = "";
  script.stdout.on("data", (text) => (screen += text));
  return {
    type: (text: string) => script.stdin.write(text),
    screen: () => screen,
    async shows(pattern: RegExp): Promise<readonly string[]> {
      await until(
        () => pattern.test(screen),
        () => `${pattern} is not in: ${screen}`,
      );
      return pattern.exec(screen)?.slice(1) ?? [];
    },
  };
}

/** The state and the parent of a process. */
function statOf(pid: string): readonly string[] {
  try {
    return readFileSync(`/proc/${pid}/stat`, "utf8").split(") ")[1]?.split(" ") ?? [];
  } catch {
    return ["X"];
  }
}
const isAlive = (pid: string): boolean => !["X", "Z"].includes(statOf(pid)[0] ?? "");

/** Starts an orphan without an environment, an orphan in a different process group, and a child. All ignore signals. */
const SCATTER = `trap '' TERM HUP INT; a=$(env -i sleep 100 >/dev/null & echo $!); b=$(timeout 100 sleep 100 >/dev/null & echo $!)
  env -i sleep 100 & sleep 0.5; echo "guard $PPID family $$ $a $b $! ."`;

/** Runs the rest in a new session, once the guard has seen it in the old one. */
const IN_NEW_SESSION = ["sh", "-c", 'sleep 0.2; exec setsid "$@"', "sh"];

const BLOWS = [
  "kill -9 of mosaik",
  "setsid and kill -9 of mosaik",
  "kill -9 of the guard",
  "kill -9 of the job",
  "kill -STOP of the job",
  "Ctrl-Z",
];

async function diesAfter(t: TestContext, blow: string, nodeOptions = ""): Promise<void> {
  const command = underLeader(...(blow.startsWith("setsid") ? IN_NEW_SESSION : []), "sh", "-c", `${SCATTER}; wait`);
  const terminal = atTerminal(t, `set -m; ${command}; read line; echo "shell is" "alive"`, nodeOptions);
  const [guard = "", family = ""] = await terminal.shows(/guard (\d+) family ([\d ]+) \./);
  const mosaik = Number(statOf(guard)[1]);
  const isSuspension = !blow.includes("-9");
  if (isSuspension) t.after(() => isAlive(`${mosaik}`) && process.kill(-mosaik, "SIGKILL"));
  if (blow === "Ctrl-Z") terminal.type("\x1a");
  else if (blow.endsWith("job")) process.kill(-mosaik, isSuspension ? "SIGSTOP" : "SIGKILL");
  else process.kill(blow.endsWith("guard") ? Number(guard) : mosaik, "SIGKILL");
  const living = (): string => family.split(" ").filter(isAlive).join();
  await until(() => living() === "", living);
  doesNotMatch(terminal.screen(), /Error/);
  terminal.type("\n");
  await terminal.shows(/shell is alive/);
}

describe("a command at a terminal", { concurrency: 5 }, () => {
  it("prompts on /dev/tty, learns of a new window size, and gets each signal once", async (t) => {
    const counter = `for (const name of ["SIGINT", "SIGWINCH", "SIGTERM"]) process.on(name, () => console.log("got", name));
      process.on("SIGTERM", () => process.exit(7)); console.log("guard " + process.ppid + " ."); setInterval(() => {}, 1000)`;
    const ask = `printf 'name? ' >/dev/tty; read name </dev/tty; echo "hello $name at $(tty) ."; exec "$0" -e "$1"`;
    const terminal = atTerminal(
      t,
      `trap : INT; ${underLeader("sh", "-c", ask, process.execPath, counter)}; echo "exit $?"`,
    );
    await terminal.shows(/name\? /);
    terminal.type("ada\n");
    const [device = ""] = await terminal.shows(/hello ada at (\S+) \./);
    const [guard = ""] = await terminal.shows(/guard (\d+) \./);
    spawn("stty", ["-F", device, "cols", "99"]);
    await terminal.shows(/got SIGWINCH/);
    terminal.type("\x03");
    await terminal.shows(/got SIGINT/);
    // Signals are forwarded in order, so any duplicate would come before this one.
    process.kill(Number(statOf(guard)[1]), "SIGTERM");
    await terminal.shows(/exit 7/);
    equal(
      terminal
        .screen()
        .match(/got \w+/g)
        ?.join(),
      "got SIGWINCH,got SIGINT,got SIGTERM",
    );
  });

  it("gets Ctrl-C, and a signal for all processes, once each in a separate process group", async (t) => {
    const counter = `for (const name of ["SIGINT", "SIGHUP", "SIGTERM"]) process.on(name, () => console.log("got", name));
      process.on("SIGTERM", () => process.exit(7)); console.log("guard " + process.ppid + " ."); setTimeout(() => {}, 100_000)`;
    const command = underLeader(...IN_NEW_SESSION, process.execPath, "-e", counter);
    const terminal = atTerminal(t, `trap : INT; ${command}; echo "exit $?"`);
    const [guard = ""] = await terminal.shows(/guard (\d+) \./);
    const mosaik = Number(statOf(guard)[1]);
    terminal.type("\x03");
    await terminal.shows(/got SIGINT/);
    const children = readFileSync(`/proc/${guard}/task/${guard}/children`, "utf8").trim().split(" ");
    for (const pid of [mosaik, guard, ...children]) process.kill(Number(pid), "SIGHUP");
    await terminal.shows(/got SIGHUP/);
    process.kill(mosaik, "SIGTERM");
    await terminal.shows(/exit 7/);
    deepEqual(terminal.screen().match(/SIG[A-Z]+/g), ["SIGINT", "SIGHUP", "SIGTERM"]);
  });

  it("leaves no descendant behind, and spares the other processes of its script", async (t) => {
    const neighbour = `until [ "$line" ]; do read line; done; echo "$line"; sleep 100 & echo "neighbour $! ."; cat; echo closed; wait`;
    const command = underLeader("sh", "-c", `${SCATTER}; read line </dev/tty`);
    const terminal = atTerminal(t, `${command} | { ${neighbour}; }`);
    const [family = "", other = ""] = await terminal.shows(/family ([\d ]+) \.\s+neighbour (\d+) \./);
    ok(family.split(" ").every(isAlive));
    terminal.type("\n");
    await terminal.shows(/closed/);
    equal(family.split(" ").filter(isAlive).join(), "");
    ok(isAlive(other));
    process.kill(Number(other));
  });
});

describe("a guarded command at a terminal", { concurrency: 5 }, () => {
  // This comes first, so that the other tests run while it waits out the 30 s limit.
  it("does not run, and leaves no backup guard behind, if the backup never becomes ready", async (t) => {
    // A backup guard's output is discarded, so it prints through its parent.
    const stall = `(await import("node:fs")).writeFileSync("/proc/" + process.ppid + "/fd/1", "backup " + process.pid + "\\n");
      await sleep(180_000)`;
    const terminal = atTerminal(t, `${underLeader("echo", "ran")}; echo "exit $?"`, beforeGuardLoads("backup", stall));
    const [backup = ""] = await terminal.shows(/backup (\d+)\s/);
    t.after(() => isAlive(backup) && process.kill(Number(backup), "SIGKILL"));
    await terminal.shows(/exit \d+\s/);
    const message = "mosaik: cannot run the command: its guard was not ready after 30 s";
    equal(terminal.screen(), `backup ${backup}\r\n${message}\r\nexit 126\r\n`);
    await until(
      () => !isAlive(backup),
      () => "the backup guard is still running",
    );
  });

  for (const blow of BLOWS) it(`dies with all its descendants after ${blow}`, (t) => diesAfter(t, blow));

  it("dies with all its descendants after kill -9 of the job, even if the backup guard loads slowly", (t) =>
    diesAfter(t, "kill -9 of the job", beforeGuardLoads("backup", "await sleep(2_000)")));

  it("does not run if the backup guard fails to start", async (t) => {
    const line = `${underLeader("echo", "ran")}; echo "exit $?"`;
    const terminal = atTerminal(t, line, beforeGuardLoads("backup", "process.exit(9)"));
    deepEqual(await terminal.shows(/exit (\d+)/), ["126"]);
    equal(terminal.screen(), "mosaik: cannot run the command: its backup guard failed\r\nexit 126\r\n");
  });

  it("gives up if the backup guard dies after it became ready, but before the command starts", async (t) => {
    const ignoreOrders = `const emit = process.emit;
      process.emit = (name, ...rest) => name === "message" || emit.call(process, name, ...rest)`;
    const dieWhenReady = "process.send({ isReady: true }, () => process.exit(9)); await sleep(5_000)";
    const preloads = `${beforeGuardLoads("guard", ignoreOrders)} ${beforeGuardLoads("backup", dieWhenReady)}`;
    const terminal = atTerminal(t, `${underLeader("echo", "ran")}; echo "exit $?"`, preloads);
    await terminal.shows(/exit \d+\s/);
    equal(terminal.screen(), "mosaik: cannot run the command: its backup guard failed\r\nexit 126\r\n");
  });

  it("stops quietly if SIGTERM reaches the backup guard first", async (t) => {
    const line = `${underLeader("echo", "ran")}; echo "exit $?"`;
    const terminal = atTerminal(t, line, beforeGuardLoads("backup", "process.kill(process.pid); await sleep(5_000)"));
    await terminal.shows(/exit (\d+)/);
    equal(terminal.screen(), "exit 143\r\n");
  });
});

describe("the processes that belong to a command", { concurrency: 2 }, () => {
  const inNamespace = (options: string, script: string): string =>
    `unshare -rpf --kill-child ${options} sh -c ${quoted(script)}`;

  for (const [where, prefix] of [
    ["at a terminal", ""],
    ["without a terminal", "setsid -w"],
  ]) {
    it(`include a child in its own group, but no daemon, ${where}`, async (t) => {
      const script = `setsid sleep 100 & a=$!; timeout 100 sleep 100 & sleep 0.3; echo "guard $PPID daemon $a child $! ."; wait`;
      const terminal = atTerminal(t, `${prefix} ${underLeader("sh", "-c", script)}; echo "exit $?"; read line`);
      const [guard = "", daemon = "", child = ""] = await terminal.shows(/guard (\d+) daemon (\d+) child (\d+) \./);
      t.after(() => {
        for (const pid of [daemon, child].filter(isAlive)) process.kill(Number(pid));
      });
      process.kill(Number(statOf(guard)[1]), "SIGTERM");
      await terminal.shows(/exit 143/);
      deepEqual([isAlive(daemon), isAlive(child)], [true, false]);
    });
  }

  it("include an orphan, but not the other children of a script that is PID 1", async (t) => {
    const command = underLeader("sh", "-c", "env -i sleep 100 & kill -USR1 1; sleep 0.5");
    const script = `trap 'sleep 100 & server=$!' USR1; { ${command} | cat; } & job=$!; wait $job; wait $job
      kill -KILL $server; wait $server; echo "server $? ."`;
    deepEqual(await atTerminal(t, inNamespace("--mount-proc", script)).shows(/server (\d+) \./), ["137"]);
  });

  it("are found if /proc belongs to a different PID namespace", async (t) => {
    const command = underLeader("sh", "-c", "(sleep 5; echo survived) &");
    const terminal = atTerminal(t, inNamespace("", `setsid -w ${command} | cat; echo "exit $?"`));
    await terminal.shows(/exit 0/);
    doesNotMatch(terminal.screen(), /survived/);
  });
});
