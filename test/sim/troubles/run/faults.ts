// Troubles of processes, networks and disks.
import type { SimLinkOptions } from "../../../../src/sim/index.ts";
import type { Act, Member, Scene } from "./scene.ts";

export const crash: Act = async ({ member, deployment, end }) => {
  member.crash();
  deployment.probe.forget(member.name);
  deployment.probe.chargeOutcomesTo(member.name);
  await end;
  await member.restart();
};

/** The member is killed in the middle of a transaction, which holds the database's writer lock. */
export const crashWithLock: Act = async (scene) => {
  await scene.member.run(({ app: { db } }) =>
    db.connect().exec("BEGIN; INSERT OR REPLACE INTO items VALUES ('lost', '')"),
  );
  await crash(scene);
};

export const freeze: Act = async ({ member, deployment, end }) => {
  member.pause();
  deployment.probe.chargeHeldOutcomesTo(member.name);
  await end;
  member.resume();
};

/** A graceful shutdown, and a start when the trouble ends. */
export const restart: Act = (scene) => restartGracefully(scene, scene.member, () => scene.end);

/** Restarts each member once the previous one is ready again, as a deploy does. */
export const rollingRestart: Act = async (scene) => {
  const { sim, all, draws } = scene;
  const downMs = draws.number("downMs", [100, 900], [1_000, 3_000]);
  for (const member of draws.oneOf("first", "leader", "last") === "leader" ? all : all.toReversed()) {
    await restartGracefully(scene, member, () => sim.sleep(downMs));
    await member.run(() => sim.until(() => member.network.status().ready, { withinMs: 60_000 }));
  }
};

async function restartGracefully({ deployment }: Scene, member: Member, whileDown: () => Promise<void>): Promise<void> {
  await member.run((lanes) => lanes.stop());
  deployment.probe.forget(member.name);
  await member.network.close();
  member.crash();
  // Others may have sent it messages meanwhile.
  await whileDown();
  await member.restart();
  await member.run(() => deployment.probe.forget(member.name));
}

/** The event loop runs long tasks, with 10 ms between them. An election timeout is 1 to 2 s. */
export const busyLoop: Act = async ({ sim, member, draws, isOver }) => {
  const taskMs = draws.number("taskMs", [30, 150], [200, 700], [1_100, 2_500]);
  for (; !isOver(); await sim.sleep(10)) {
    member.pause();
    await sim.sleep(taskMs);
    member.resume();
  }
};

function cut(sidesOf: (scene: Scene) => Parameters<Scene["sim"]["cut"]>): Act {
  return async (scene) => {
    scene.sim.cut(...sidesOf(scene));
    await scene.end;
    scene.sim.heal();
  };
}

export const partition = cut(({ member, others }) => [member, others]);
export const sendsNothing = cut(({ member, others }) => [member, others, { oneWay: true }]);
export const receivesNothing = cut(({ member, others }) => [others, member, { oneWay: true }]);
export const cutFromLeader = cut(({ member, others }) => [member, others.slice(0, 1)]);

/** A firewall silently drops the packets of the member's open connections, but lets new ones through. */
export const forgottenConnections: Act = async ({ sim, member, others }) => {
  for (const other of others) sim.simulation.breakConnections("half-open", sim.nodeOf(member), sim.nodeOf(other));
};

export const allConnectionsForgotten: Act = (scene) =>
  Promise.all(
    scene.all.map((member, at) => forgottenConnections({ ...scene, member, others: scene.all.slice(0, at) })),
  );

/** Sets the links of the scene's member, or those between all members, until the trouble ends. */
export async function limitLinks(scene: Scene, whose: "member" | "all", speed: SimLinkOptions): Promise<void> {
  const { sim, member, all } = scene;
  const side = whose === "all" ? all : member;
  sim.link(side, all, speed);
  await scene.end;
  sim.link(side, all, {});
}

export function distant(whose: "member" | "all"): Act {
  return (scene) =>
    limitLinks(scene, whose, { delayMs: scene.draws.number("delayMs", [10, 40], [50, 100], [120, 250]) });
}

export const narrow: Act = (scene) => {
  const kbitPerSecond = scene.draws.number("kbitPerSecond", [100, 300], [500, 2_000]);
  return limitLinks(scene, "member", { delayMs: 5, mbitPerSecond: kbitPerSecond / 1_000 });
};

/** A disk counts as stuck after 3 s. */
export const slowDisk: Act = async ({ sim, member, draws, end }) => {
  const { disk } = sim.nodeOf(member);
  const syncMs = draws.number("syncMs", [20, 100], [200, 900], [3_500, 5_000]);
  disk.setSyncDelay({ fromUs: 900 * syncMs, toUs: 1_100 * syncMs });
  await end;
  disk.setSyncDelay();
};

export const fullDisk: Act = async ({ sim, member, end }) => {
  const { disk } = sim.nodeOf(member);
  disk.setRoom(0);
  await end;
  disk.setRoom();
};

export const allDisksFull: Act = (scene) => Promise.all(scene.all.map((member) => fullDisk({ ...scene, member })));

export const majorityCrashes: Act = (scene) =>
  Promise.all(scene.all.slice(0, (scene.all.length >> 1) + 1).map((member) => crash({ ...scene, member })));
