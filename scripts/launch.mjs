// node scripts/launch.mjs NAME [ARGUMENT...]
//
// Starts the program behind `npm run NAME`. The header of each program describes its arguments.
import "./broken-pipe.mjs";
import { ensureDependencies } from "./ensure-dependencies.mjs";
import { runMutations } from "./mutations.mjs";
import { BUSY_V8_OPTIONS, buildPackage, exitOnSignals, runCompiled, runTypeScript } from "./run.mjs";

const COMMANDS = {
  abuse: (args) => runCompiled("test/system/abuse/main.ts", args),
  demo,
  deploys: (args) => runWithPackage("test/system/deploys/main.ts", args),
  drill: (args) => runWithPackage("test/system/drill/main.ts", args),
  fuzz: (args) => runCompiled("test/system/fuzz/main.ts", args),
  screenshot: () => runCompiled("test/system/tools/screenshot.ts", []),
  sim,
  soak,
  "test:guests": (args) => runTypeScript("test/system/guests/main.ts", args),
  "test:namespaces": (args) => runCompiled("test/system/namespaces/main.ts", args),
  "test:package": (args) => runTypeScript("test/compat/package/main.ts", args),
  "test:sql": testSql,
  "test:tools": (args) => runTypeScript("test/system/tools/main.ts", args),
  "test:upgrade": (args) => runTypeScript("test/compat/upgrade/main.ts", args),
  torture: (args) => runTypeScript("test/system/torture/main.ts", args),
  troubles: (args) => runCompiled("test/sim/troubles/main.ts", args, BUSY_V8_OPTIONS),
};

const [name, ...given] = process.argv.slice(2);
if (!Object.hasOwn(COMMANDS, name)) {
  console.error(`usage: node scripts/launch.mjs ${Object.keys(COMMANDS).join("|")} [ARGUMENT...]`);
  process.exit(2);
}
await COMMANDS[name](given);

function demo(args) {
  const others = args.filter((argument) => argument !== "--shop");
  return runCompiled(others.length < args.length ? "demo/shop.ts" : "demo/main.ts", others);
}

async function sim(args) {
  if (!args.some((argument) => /^--mutations?(=|$)/.test(argument)))
    return runCompiled("test/sim/random/main.ts", args, BUSY_V8_OPTIONS);
  ensureDependencies();
  exitOnSignals();
  process.exit(await runMutations(args));
}

function soak(args) {
  if (args.includes("--service")) return runTypeScript("test/system/soak/main.ts", args);
  return runWithPackage("bench/soak.ts", args);
}

function testSql(args) {
  if (!process.env.MOSAIK_BUILT) buildPackage();
  return runCompiled("test/system/sql-generator/main.ts", args, BUSY_V8_OPTIONS);
}

/** For a program that uses dist/, as an application or an operator would. */
function runWithPackage(file, args) {
  buildPackage();
  runTypeScript(file, args);
}
