// Troubles in which one part of the application sends too much.
import { type App, KiB } from "./application.ts";
import { limitLinks } from "./faults.ts";
import { type Act, burst, call, idsOf, type Scene } from "./scene.ts";

/** The guide to regions advises a long timeout for an import. A gateway allows no more than this. */
const PATIENT = { timeoutMs: 60_000 };
const BYTES_PER_MBIT = 125_000;

/** Returns the function that sends one value of an import. */
type Importer = (app: App) => (id: string, value: string) => unknown;

export const IMPORTERS = {
  map: (app) => (id, value) => app.data.collection(app.Imports).set(id, value, PATIENT),
  command: (app) => (_, value) => app.work.execute({ add: value }, PATIENT),
  sql: (app) => (id, value) => app.db.query("INSERT OR REPLACE INTO items VALUES (?, ?)", [id, value], PATIENT),
  topic: (app) => (_, value) => app.news.publish("a", value),
  rpc: (app) => (_, value) => app.service.call(value, PATIENT),
  client(app) {
    const imports = app.connect(PATIENT.timeoutMs).collection(app.Imports);
    return (id, value) => imports.set(id, value);
  },
} satisfies Record<string, Importer>;

/** Small writes share a log entry up to 64 KiB, and an append has up to 256 KiB. */
function drawValue({ draws }: Scene): string {
  return "x".repeat(KiB * draws.number("valueKiB", [8, 30], [70, 120], [260, 320]));
}

async function sendAll(scene: Scene, importer: Importer, bytes: number): Promise<void> {
  const value = drawValue(scene);
  const send = await scene.member.run(({ app }) => importer(app));
  burst(scene, "import", Math.ceil(bytes / value.length), (_, id) => send(id, value));
}

/** Starts all writes together. A link is full at 1 MiB, a follower has 8 MiB in flight, and a member 16 MiB. */
export function importOnFastLinks(importer: Importer): Act {
  return (scene) => {
    const importKiB = scene.draws.number("importKiB", [400, 900], [2_000, 7_000], [17_000, 19_000]);
    return sendAll(scene, importer, importKiB * KiB);
  };
}

/** Starts as many writes as the links carry until the trouble ends. */
export function importOnSlowLinks(importer: Importer, whose: "member" | "all", by?: "leader"): Act {
  return (scene) => {
    const mbitPerSecond = scene.draws.number("mbitPerSecond", [2, 3], [4, 8]);
    const bytes = (mbitPerSecond * BYTES_PER_MBIT * scene.lengthMs) / 1_000;
    const member = by === "leader" ? (scene.all[0] ?? scene.member) : scene.member;
    return Promise.all([
      limitLinks(scene, whose, { delayMs: 10, mbitPerSecond }),
      sendAll({ ...scene, member }, importer, bytes),
    ]);
  };
}

/** Keeps a number of writes in flight until the trouble ends. */
async function keepImporting(scene: Scene): Promise<void> {
  const value = "x".repeat(KiB * scene.draws.number("valueKiB", [10, 30], [70, 120]));
  const callers = Math.ceil((KiB * scene.draws.number("inFlightKiB", [1_000, 2_000], [4_000, 7_000])) / value.length);
  const write = async (key: string): Promise<void> => {
    for (let round = 0; !scene.isOver(); round++) {
      const isDone = await call(scene, `import/${scene.member.name}/${key}/${round}`, (app) =>
        IMPORTERS.map(app)(key, value),
      );
      if (!isDone) await scene.sim.sleep(500);
    }
  };
  await Promise.all(idsOf(callers).map(write));
}

function saturate(scene: Scene): Promise<void> {
  const mbitPerSecond = scene.draws.number("mbitPerSecond", [1, 1], [2, 2], [3, 6]);
  return limitLinks(scene, "all", { delayMs: 5, mbitPerSecond });
}

/** Every member writes more than the links carry. */
export const saturatedLinks: Act = (scene) =>
  Promise.all([saturate(scene), ...scene.all.map((member) => keepImporting({ ...scene, member }))]);

/** The links are fast when the import starts, as before a site fails over to its backup line. */
export const linksSlowDown: Act = async (scene) => {
  scene.sim.link(scene.all, scene.all, {
    delayMs: 1,
    mbitPerSecond: scene.draws.number("fastMbitPerSecond", [50, 150]),
  });
  await Promise.all([keepImporting(scene), scene.sim.sleep(700).then(() => saturate(scene))]);
};

/** The leader sends up to 256 timers at once. */
export const timerBurst: Act = async (scene) => {
  const ids = idsOf(scene.draws.number("timers", [100, 250], [300, 1_000], [1_500, 3_000]));
  await call(scene, "timers", ({ work }) => work.execute({ setTimers: { command: "add", ids, inMs: 100 } }));
};

/** A command takes up to 1,024 jobs. */
export const jobBacklog: Act = async (scene) => {
  const ids = idsOf(scene.draws.number("jobs", [50, 200], [300, 600], [1_050, 1_200]));
  await call(scene, "jobs", ({ data, Side }) => data.collection(Side).addMany(ids.map((value) => ({ value }))));
};

/** The jobs of these timers fill less than half of the outbox, more than half, or more than all of it. Their queue has workers. */
export const timerJobBurst: Act = async (scene) => {
  const count = scene.draws.number("timers", [50, 150], [250, 350], [500, 700]);
  const ids = idsOf(count).map((id) => id.padEnd(200));
  await call(scene, "timers", ({ work }) => work.execute({ setTimers: { command: "toSide", ids, inMs: 100 } }));
};
