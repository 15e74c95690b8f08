// Troubles in which one part of the application is broken.
import { KiB, OUTBOX_BYTES, UNSERVED_QUEUE_BYTES } from "./application.ts";
import { type Act, burst, call, idsOf, repeat, type Scene } from "./scene.ts";

function drawCount({ draws }: Scene): number {
  return draws.number("count", [1, 5], [20, 60], [260, 300]);
}

export const commandThrows: Act = (scene) => {
  const everyMs = scene.draws.number("everyMs", [100, 300], [500, 1_500]);
  return repeat(scene, "broken", everyMs, ({ work }) => work.execute({ broken: "" }));
};

export const timersThrow: Act = (scene) => {
  const ids = idsOf(drawCount(scene));
  return call(scene, "broken", ({ work }) => work.execute({ setTimers: { command: "broken", ids, inMs: 100 } }));
};

export const outcomesThrow: Act = async (scene) =>
  burst(scene, "broken", drawCount(scene), ({ work }) => work.execute({ toSide: "outcome throws" }));

export const handlerThrows: Act = async (scene) =>
  burst(scene, "broken", drawCount(scene), ({ work }) => work.execute({ toSide: "handler throws" }));

/** A member rebuilds its state after a command has thrown. That takes no virtual time, so this blocks the member instead. */
export const slowRebuild: Act = async ({ sim, all, deployment, draws, end }) => {
  const rebuildMs = draws.number("rebuildMs", [20, 80], [100, 300]);
  deployment.onThrow = (name) => {
    const member = all.find((one) => one.name === name);
    member?.pause();
    void sim.sleep(rebuildMs).then(() => member?.resume());
  };
  await end;
  deployment.onThrow = () => {};
};

/** The workers of one queue are down, so its jobs fill the queue and then a share of the outbox. Their timers wait from 50% on. */
export function fullQueue(filledBy: "commands" | "timers"): Act {
  return async (scene) => {
    const percent = scene.draws.number("outboxPercent", [10, 40], [55, 80], [110, 150]);
    const ids = idsOf(Math.round((UNSERVED_QUEUE_BYTES + (OUTBOX_BYTES * percent) / 100) / KiB));
    if (filledBy === "timers")
      await call(scene, "fill", ({ work }) => work.execute({ setTimers: { command: "toUnserved", ids, inMs: 100 } }));
    else burst(scene, "fill", ids.length, ({ work }, id) => work.execute({ toUnserved: id }));
    await scene.end;
    await startWorker(scene, 0, 50);
  };
}

function startWorker({ member }: Scene, jobMs: number, concurrency: number) {
  return member.run(({ app: { data, network, Unserved } }) =>
    data.collection(Unserved).work(() => network.clock.sleep(jobMs), { concurrency }),
  );
}

/** The worker of a queue restarts during a burst of timers, while the application's commands emit to that queue too. */
export const workerRestarts: Act = async (scene) => {
  const ids = idsOf(scene.draws.number("timers", [150, 200], [250, 400]));
  const worker = await startWorker(scene, 1_000, 10);
  await call(scene, "fill", ({ work }) => work.execute({ setTimers: { command: "toUnserved", ids, inMs: 100 } }));
  const orders = repeat(scene, "order", 250, ({ work }) => work.execute({ toUnserved: "" }));
  await scene.sim.sleep(2_000);
  await scene.member.run(() => worker.close());
  await scene.sim.sleep(6_000);
  await startWorker(scene, 0, 50);
  await orders;
};

/** Commands have filled most of the outbox for a queue whose worker is slow, and then a few timers emit to it. */
export const slowQueue: Act = async (scene) => {
  await startWorker(scene, scene.draws.number("jobMs", [500, 900], [1_500, 2_500]), 1);
  burst(scene, "fill", Math.round((0.72 * OUTBOX_BYTES) / KiB), ({ work }, id) => work.execute({ toUnserved: id }));
  const ids = idsOf(20);
  await call(scene, "timers", ({ work }) => work.execute({ setTimers: { command: "toUnserved", ids, inMs: 500 } }));
  await scene.end;
  await startWorker(scene, 0, 50);
};

/** A connection's transaction keeps the database's writer lock, and never commits. When it expires, its caller starts another. */
export const stuckTransaction: Act = async (scene) => {
  for (let attempt = 0; !scene.isOver(); await scene.sim.sleep(1)) {
    await call(scene, `transaction/${attempt++}`, async ({ db }) => {
      const connection = db.connect();
      try {
        await connection.query("BEGIN");
        for (; !scene.isOver(); await scene.sim.sleep(500))
          await connection.query("INSERT OR REPLACE INTO items VALUES ('stuck', '')");
      } finally {
        await connection.close();
      }
    });
  }
};
