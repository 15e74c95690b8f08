import { equal, match, rejects } from "node:assert/strict";
import { expectErrors, scenario } from "../../../support/groups/nodes.ts";
import { deployer, repeat } from "../../../support/groups/redeploy.ts";
import { JOIN, LEAVE, line, New, Old } from "./line-kit.ts";

scenario("an added command is rejected until all voters list it, and the others keep working", async (nodes) => {
  const deploy = deployer(nodes, 3);
  await deploy("ada", Old);
  await deploy("bob", Old);
  await (await deploy("cyd", Old)).execute(JOIN);
  const observer = await deploy("eve", New, { role: { leadership: "observer" } });
  const senders = [observer];
  for (const name of ["ada", "bob", "cyd"]) {
    for (const sender of senders) {
      await sender.execute(JOIN);
      await rejects(sender.executeMany([JOIN, LEAVE]), { code: "command-unsupported" });
    }
    senders.push(await deploy(name, New));
    await nodes.sleep(3_000);
  }
  for (const sender of senders.toReversed()) await sender.execute(LEAVE);
  for (const sender of senders) equal((await sender.query(null)).result, 3);
});

scenario("a class that was rolled back halts only at a logged command that it lacks", async (nodes) => {
  const deploy = deployer(nodes, 1);
  await (await deploy("ada", New)).execute(JOIN);
  equal((await (await deploy("ada", Old)).query(null)).result, 1);
  await (await deploy("ada", New)).execute(LEAVE);
  await rejects((await deploy("ada", Old)).query(null), { code: "machine-failed" });
  const logged = nodes.log.find(({ level }) => level === "error")?.message ?? "";
  match(logged, /command `leave`.*does not list it in `commands`/);
  expectErrors(nodes, logged);

  const again = await deploy("ada", New);
  await repeat(50, () => again.execute(JOIN));
  const old = await deploy("ada", Old);
  equal((await old.execute(JOIN)).result, 51);
  // The group has agreed on the command, so only the leader's own check keeps it out of the log.
  const observer = await deploy("eve", New, { role: { leadership: "observer" } });
  await observer.query(null);
  await rejects(observer.execute(LEAVE), { code: "command-unsupported" });
  await rejects(old.execute(LEAVE), { code: "bad-option", message: /does not list "leave"/ });
  equal((await old.query(null)).result, 51);
});

scenario("an observer without a list applies every command, and can send only those of the voters", async (nodes) => {
  const deploy = deployer(nodes, 1);
  await (await deploy("ada", Old)).execute(JOIN);
  const observer = await deploy("eve", line(true), { role: { leadership: "observer" } });
  equal((await observer.execute(JOIN)).result, 2);
  await rejects(observer.execute(LEAVE), { code: "command-unsupported" });
  await (await deploy("ada", New)).when.online();
  equal((await observer.execute(LEAVE)).result, 1);
});

scenario("a member without a list becomes a voter and the leader of a group that agrees on names", async (nodes) => {
  const deploy = deployer(nodes, 1);
  const listed = await deploy("ada", New);
  await listed.execute(JOIN);
  const others = [await deploy("bob", line(true)), await deploy("cyd", line(true))];
  await nodes.sleep(10_000);
  equal((await listed.execute(LEAVE)).result, 0);
  await listed.transferLeadership(nodes.network("bob").peerId);
  for (const group of [listed, ...others]) equal((await group.executeMany([JOIN, LEAVE])).result[0], 1);
});
