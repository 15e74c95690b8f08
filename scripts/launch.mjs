// node scripts/launch.mjs NAME [ARGUMENT...]
//
// Starts the program behind `npm run NAME`. The header of each program describes its arguments.
import "./broken-pipe.mjs";
import { ensureDependencies } from "./ensure-dependencies.mjs";
import { runMutations } from "./mutations.mjs";
import { buildPackage, exitOnSignals, runCompiled, runTypeScript } from "./run.mjs";

const COMMANDS = {
  abuse: (args) => runCompiled("test/abuse/main.ts", args),
  demo,
  deploys: (args) => runWithPackage("test/deploys/main.ts", args),
  drill: (args) => runWithPackage("test/drill/main.ts", args),
  fuzz: (args) => runCompiled("test/fuzz/main.ts", args),
  screenshot: () => runCompiled("test/tools/screenshot.ts", []),
  sim,
  soak: (args) => runWithPackage("bench/soak.ts", args),
  "test:namespaces": (args) => runCompiled("test/namespaces/main.ts", args),
  "test:package": (args) => runTypeScript("test/package/main.ts", args),
  "test:tools": (args) => runTypeScript("test/tools/main.ts", args),
  torture: (args) => runTypeScript("test/torture/main.ts", args),
  upgrade: (args) => runTypeScript("test/upgrade/main.ts", args),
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
  if (!args.some((argument) => /^--mutations?(=|$)/.test(argument))) return runCompiled("test/random/main.ts", args);
  ensureDependencies();
  exitOnSignals();
  process.exit(await runMutations(args));
}

/** For a program that uses dist/, as an application or an operator would. */
function runWithPackage(file, args) {
  buildPackage();
  runTypeScript(file, args);
}
