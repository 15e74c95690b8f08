// Saves the recipe under Vite's development server, and loads it in both ways that frameworks do.
import { deepEqual, equal } from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { defineService } from "mosaik";
import { createServer } from "vite";

const RECIPE = readFileSync("cluster.js", "utf8");
const LOADERS = {
  ssrLoadModule: (vite, path) => vite.ssrLoadModule(path),
  runner: (vite, path) => vite.environments.ssr.runner.import(path),
};

/** Makes the worker, the service and the leader's task reveal which save they come from. */
function edited(version) {
  const task = `globalThis.tasks.push({ version: ${version}, signal });`;
  const code = RECIPE.replace(/`(hello|mail to) /g, `\`${version} `).replace('console.log("leading");', task);
  return `${code}export const version = ${version};\n`;
}

for (const [name, load] of Object.entries(LOADERS))
  test(`${name}: one node, worker, server and task remain after three saves`, { timeout: 120_000 }, async (t) => {
    const until = async (condition) => {
      while (!(await condition())) await sleep(100, undefined, { signal: t.signal });
    };
    const [log, error] = ["log", "error"].map((level) => t.mock.method(console, level, () => {}).mock);
    const file = `${name}.js`;
    const networks = new Set();
    Object.assign(globalThis, { mosaik: undefined, tasks: [] });
    writeFileSync(file, edited(0));
    const vite = await createServer({ server: { middlewareMode: true, ws: false }, logLevel: "silent" });
    t.after(() => Promise.all([vite, ...networks].map((open) => open.close())));
    await until(() => vite.watcher.getWatched()[process.cwd()]?.includes(file));

    let current;
    for (const version of [0, 1, 2, 3]) {
      await until(async () => {
        const module = await load(vite, `/${file}`);
        // The watcher drops a change that closely follows another one.
        if (module.version !== version) return void writeFileSync(file, edited(version));
        return (current = await module.cluster());
      });
      networks.add(current.network);
      await until(() => globalThis.tasks.some((task) => task.version === version));
    }

    equal(networks.size, 1);
    await Promise.all(Array.from({ length: 20 }, () => current.mails.add("ada")));
    const sent = () => log.calls.map((call) => `${call.arguments}`).filter((line) => line.endsWith(" ada"));
    await until(() => sent().length >= 20);
    deepEqual(sent(), Array(20).fill("3 ada"));
    equal(await current.network.services.connect(defineService("greet")).call("bob"), "3 bob");
    deepEqual(
      globalThis.tasks.filter(({ signal }) => !signal.aborted).map(({ version }) => version),
      [3],
    );
    equal(error.callCount(), 0);
  });
