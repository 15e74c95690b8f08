import ts from "typescript";
import { type Finding, finding, type Import, importsOf, isTest, type Source, walk } from "./source.ts";

/** Globals that depend on the world: time, random numbers, the process, other threads, the machine's language. */
const FORBIDDEN_GLOBALS = new Set([
  ..."Date performance setTimeout setInterval setImmediate clearTimeout clearInterval clearImmediate process".split(
    " ",
  ),
  ..."WeakRef FinalizationRegistry Intl crypto fetch navigator WebSocket EventSource Worker MessageChannel".split(" "),
  ..."BroadcastChannel SharedArrayBuffer Atomics WebAssembly CompressionStream DecompressionStream eval".split(" "),
  ..."globalThis global".split(" "),
  // A test suite that mocks this function would halt the library, so `env/` has a private copy.
  "queueMicrotask",
]);
/** Members of `Math` that are exact on every machine. All others (`random`, `log`, `exp`, `pow`, `sin`, ...) are not. */
const MATH = new Set("abs ceil clz32 floor fround imul max min round sign sqrt trunc MAX_SAFE_INTEGER".split(" "));
const ABORT_SIGNAL = new Set(["any", "abort"]);
/** Methods that depend on the machine's language, on any object. */
const FORBIDDEN_METHODS = /^(localeCompare|toLocale\w+)$/;

/** Pure modules, with the names that may be imported. `undefined`: all names. */
const MODULES: Readonly<Record<string, ReadonlySet<string> | undefined>> = {
  "node:buffer": undefined,
  "node:util": undefined,
  "node:events": undefined,
  "node:diagnostics_channel": undefined,
  "node:async_hooks": names("AsyncResource"),
  "node:crypto": names(
    "createHash createHmac createPublicKey createPrivateKey sign verify createCipheriv createDecipheriv timingSafeEqual hkdfSync KeyObject X509Certificate",
  ),
  "node:net": names("isIP isIPv4 isIPv6"),
  "node:zlib": names("deflateRawSync inflateRawSync brotliCompressSync brotliDecompressSync crc32 constants"),
  "node:v8": names("serialize deserialize"),
  "node:worker_threads": names("markAsUntransferable"),
  "@noble/hashes/blake3.js": undefined,
  "@noble/hashes/utils.js": names("bytesToHex hexToBytes concatBytes utf8ToBytes"),
  "@standard-schema/spec": undefined,
};
/** The count of arguments with which the last one is a callback. Such a call does its work on another thread. */
const CALLBACK_ARGUMENTS: Readonly<Record<string, number>> = { sign: 4, verify: 5 };

/** Exceptions: a file or a folder, with the globals and modules that it may use. */
const ALLOWED: readonly { readonly path: RegExp; readonly names: ReadonlySet<string> }[] = [
  {
    path: /^src\/env\/real\/real-env\.ts$/,
    names: names("Date node:crypto node:os node:perf_hooks node:process node:timers"),
  },
  { path: /^src\/env\/real\/memory-pressure\.ts$/, names: names("node:v8 process") },
  { path: /^src\/env\/real\/memory-limits\.ts$/, names: names("node:os node:v8 node:worker_threads process") },
  { path: /^src\/env\/real\/heap-usage\.ts$/, names: names("node:perf_hooks node:v8") },
  { path: /^src\/env\/real\/running-env\.ts$/, names: names("node:timers") },
  { path: /^src\/env\/logging\/stderr-logger\.ts$/, names: names("Date process") },
  // While a command runs, this file replaces them by the group's time and random numbers.
  { path: /^src\/groups\/machine\/deterministic-globals\.ts$/, names: names("globalThis Date Math") },
  // `checkMachine` changes the time zone and the default locale while it runs.
  { path: /^src\/env\/real\/simulated-locale\.ts$/, names: names("globalThis Date Intl process") },
  // The copies of the package in one process have nothing else in common.
  { path: /^src\/env\/module-copies\.ts$/, names: names("globalThis") },
  // The end of a turn, which is the same in every run.
  { path: /^src\/env\/waits\/end-of-tick\.ts$/, names: names("node:process queueMicrotask") },
  // Virtual time is built on Node's own turns, and detects code that bypasses it.
  {
    path: /^src\/env\/virtual\//,
    names: names("globalThis process node:async_hooks node:timers"),
  },
  // This file replaces these globals to report their callers.
  {
    path: /^src\/env\/virtual\/tripwire\.ts$/,
    names: names(
      "Date performance setTimeout clearTimeout setInterval clearInterval Math crypto node:crypto node:module",
    ),
  },
  {
    path: /^src\/transport\/tls\//,
    names: names("node:net node:tls node:os node:dns/promises node:crypto"),
  },
  // It depends on the system, and on the version of Node.
  { path: /^src\/transport\/tls\/await-unread\.ts$/, names: names("node:process") },
  { path: /^src\/rendezvous\/(udp|real-host)\.ts$/, names: names("node:dgram node:os node:crypto") },
  { path: /^src\/rendezvous\/mdns\//, names: names("dns-packet") },
  // Real files, and a lock between processes.
  { path: /^src\/storage\/file\/real-file-system\.ts$/, names: names("node:fs node:timers/promises process") },
  { path: /^src\/storage\/file\/file-system\.ts$/, names: names("node:os") },
  { path: /^src\/storage\/file\/lock-owner\.ts$/, names: names("node:child_process node:fs process Date") },
  { path: /^src\/storage\/file\/(system-calls|worker-descriptors)\.ts$/, names: names("node:fs") },
  {
    path: /^src\/storage\/file\/(disk-threads|job-slots|thread-program)\.ts$/,
    names: names("node:worker_threads process Atomics SharedArrayBuffer"),
  },
  { path: /^src\/storage\/file\/data-directory\.ts$/, names: names("node:fs node:path") },
  {
    path: /^src\/storage\/file\/(directory-lock|short-socket-path)\.ts$/,
    names: names("node:fs node:net node:os process"),
  },
  // Only a real process gets its default from the environment.
  { path: /^src\/network\/default-expect\.ts$/, names: names("node:cluster") },
  // Only chooses the words of a log line.
  { path: /^src\/network\/take-over-slot\.ts$/, names: names("node:worker_threads") },
  // Checks what the runtime supports and permits.
  { path: /^src\/network\/check-runtime\.ts$/, names: names("node:fs node:tls process") },
  // The socket of a data directory, on both sides.
  { path: /^src\/operate\/(admin-server|admin-client)\.ts$/, names: names("node:fs node:net process") },
  // Decides only which buffer holds an entry, which nothing can observe.
  { path: /^src\/groups\/log\/entry-arena\.ts$/, names: names("WeakRef") },
  // A schedule passes dates to a cron library.
  { path: /^src\/collections\/queue\/schedule\.ts$/, names: names("Date") },
  // Dates are values that are encoded and decoded.
  { path: /^src\/wire\/value-(kinds|reader|writer)\.ts$/, names: names("Date") },
  { path: /^src\/typed-json\/plain-data\.ts$/, names: names("Date") },
  { path: /^src\/typed-json\/tags\.ts$/, names: names("Date globalThis") },
  // The platform of `mosaik/client`, which the simulator replaces. The client also parses the `Date` header.
  {
    path: /^src\/client\/web-platform\.ts$/,
    names: names("Date Math performance crypto fetch setTimeout clearTimeout"),
  },
  {
    path: /^src\/client\/node\/http-fetch\.ts$/,
    names: names("node:http node:https node:net process Date globalThis"),
  },
  { path: /^src\/client\/gateways\.ts$/, names: names("Date") },
  { path: /^src\/client\/node\/read-tracker\.ts$/, names: names("node:async_hooks process") },
  { path: /^src\/client\/types\.ts$/, names: names("fetch") },
  // Only the types of requests, which the program's own server takes.
  { path: /^src\/(http\/handler|gateway\/(node-http|server-shutdown))\.ts$/, names: names("node:http") },
  // Closes the application's real server, whose connections only the process can list.
  { path: /^src\/http\/(close-server|connections)\.ts$/, names: names("node:http node:http2 node:net process") },
  // Sends events to a response of the application's real server.
  {
    path: /^src\/http\/event-stream\.ts$/,
    names: names("node:http node:stream node:stream/promises node:stream/web setTimeout clearTimeout"),
  },
  { path: /^src\/http\/tls-sockets\.ts$/, names: names("node:net node:vm") },
  // Packages that use a store say by dates when something ends.
  { path: /^src\/adapters\//, names: names("Date") },
  // Tickets say by dates when they end. Their time comes from `runningEnv`.
  { path: /^src\/tickets\//, names: names("Date") },
  // RSA needs the constants of its paddings, and a key the type of a JWK.
  {
    path: /^src\/tickets\/(jwt\/algorithms|certificates\/(certificate|fields|schemes))\.ts$/,
    names: names("node:crypto"),
  },
  // Key servers, the files of certificates, and the pod of this process.
  { path: /^src\/tickets\/host\/https\.ts$/, names: names("node:http node:https node:net") },
  { path: /^src\/tickets\/host\/proxy\.ts$/, names: names("node:http node:https node:net process fetch globalThis") },
  { path: /^src\/tickets\/host\/read-credential-file\.ts$/, names: names("node:fs") },
  { path: /^src\/tickets\/host\/kubernetes-pod\.ts$/, names: names("process") },
  // Quotes are verified in a worker thread, by a package that the application installs. Collateral has dates.
  { path: /^src\/tdx\/quote\/(collateral|verify-quote)\.ts$/, names: names("Date node:timers") },
  { path: /^src\/tdx\/quote\/locate-qvl-package\.ts$/, names: names("node:module process") },
  { path: /^src\/tdx\/quote\/qvl-thread\.ts$/, names: names("node:worker_threads node:timers process") },
  // A guest gets its quotes through configfs, and tickets expire at dates.
  { path: /^src\/tdx\/ticket\/guest-files\.ts$/, names: names("node:fs/promises") },
  { path: /^src\/tdx\/ticket\/(ticket|validator)\.ts$/, names: names("Date") },
  // The shell reads scripts, and calls gateways.
  { path: /^src\/cli\/sql\//, names: names("node:fs/promises node:stream/consumers fetch") },
  // Building an image reads and writes local files, and runs `xz` for kernel modules.
  { path: /^src\/tdx\/image\//, names: names("node:fs node:path process") },
  { path: /^src\/tdx\/image\/kernel-modules\.ts$/, names: names("node:child_process") },
  // SQLite, the thread that runs it, and that thread's files. In the simulator it runs on the event loop, on simulated files.
  { path: /^src\/sqlite\/member\/embedded\.ts$/, names: names("node:fs node:module node:url esbuild") },
  // Only a type.
  { path: /^src\/sqlite\/handle\/drizzle\.ts$/, names: names("drizzle-orm/sqlite-core drizzle-orm/sqlite-proxy") },
  { path: /^src\/sqlite\/member\/load-sqlite\.ts$/, names: names("node:worker_threads WebAssembly") },
  { path: /^src\/sqlite\/sql\/sandbox\.ts$/, names: names("globalThis WebAssembly Date") },
  { path: /^src\/sqlite\/file\/(command-watch|read-views)\.ts$/, names: names("Atomics SharedArrayBuffer") },
  { path: /^src\/sqlite\/file\/(folder|journal)-files\.ts$/, names: names("node:fs node:path process") },
  {
    path: /^src\/sqlite-thread\//,
    names: names("node:crypto node:worker_threads performance setTimeout setInterval"),
  },
  // All calls inside a transaction's callback or a migration belong to it, and those inside a cache's computation to that one.
  {
    path: /^src\/sqlite\/(calls\/(transaction|orm-scopes)|connection\/open-transactions|handle\/typeorm-migrations)\.ts$/,
    names: names("node:async_hooks"),
  },
  // The `MOSAIK_*` variables, the files that they name, and the program that prints a ticket.
  { path: /^src\/settings\//, names: names("process node:fs node:child_process") },
  // A worker's pm2 settings, the signals that stop it, its siblings' ports, and its directory.
  { path: /^src\/network\/process-manager-support\.ts$/, names: names("process globalThis node:net") },
  { path: /^src\/network\/(open-node|worker-slots)\.ts$/, names: names("node:fs node:fs/promises node:path") },
  // A command line is not part of the library that it runs.
  {
    path: /^(src\/(cli|backup|terminal)\/.*|test\/sim\/random\/(main|processes))\.ts$/,
    names: names("process performance node:process node:fs node:path"),
  },
  { path: /^test\/sim\/random\/processes\.ts$/, names: names("node:child_process node:os") },
  {
    path: /^src\/(cli|backup|terminal)\//,
    names: names(
      "AbortSignal Date setImmediate setTimeout clearTimeout setInterval clearInterval node:child_process node:crypto node:os node:readline node:timers/promises",
    ),
  },
  // A `Socket` wraps the descriptor of a pipe, and connects to nothing.
  { path: /^src\/terminal\/pipes\.ts$/, names: names("node:net node:stream") },
  // `mosaik send` splits its input into lines.
  { path: /^src\/cli\/commands\/send\.ts$/, names: names("node:stream") },
  { path: /^src\/tickets\/host\/proxy\.ts$/, names: names("proxy-from-env") },
  { path: /^src\/backup\/restore\/entries\.ts$/, names: names("modern-tar") },
  // The page of `mosaik ui`, which a browser runs, and its server.
  { path: /^src\/cli\/ui\/page\//, names: names("fetch") },
  { path: /^src\/cli\/ui\/page-server\.ts$/, names: names("node:http") },
  // Backups in an S3 bucket.
  { path: /^src\/backup\/destination\/bucket-request\.ts$/, names: names("node:http node:https aws4fetch") },
  // The server of `mosaik serve`.
  { path: /^src\/cli\/serve\//, names: names("node:http node:https node:net") },
  // `STORAGE_CONFORMANCE`, which only a test runner runs.
  { path: /^src\/storage\/conformance(-replacement)?\.ts$/, names: names("node:assert/strict") },
  // The timeline is written after the run.
  { path: /^src\/sim\/trace-events\.ts$/, names: names("node:fs node:path") },
  // Stories are scenarios with assertions.
  // The story places orders through the real query builder.
  { path: /^test\/sim\/random\/sqlite\/shop\.ts$/, names: names("kysely") },
  { path: /^test\/sim\/stories\//, names: names("node:assert/strict") },
];

function names(text: string): ReadonlySet<string> {
  return new Set(text.split(" "));
}

/** The product, and the code that the simulator runs beside it. Here one seed must give one history. */
export const REPEATABLE = [
  "src",
  "test/sim/random",
  "test/sim/troubles/run",
  "test/sim/linearizability",
  "test/sim/disks",
  "test/sim/invariants",
  "test/sim/stories",
];

/** Finds uses of the world in files that may not use it. Tests may. */
export function worldFindings(source: Source): readonly Finding[] {
  if (!REPEATABLE.some((folder) => source.path.startsWith(`${folder}/`)) || isTest(source.path)) return [];
  const allowed = new Set(ALLOWED.filter(({ path }) => path.test(source.path)).flatMap((entry) => [...entry.names]));
  const findings = importsOf(source).flatMap((one) => judgeImport(source, one, allowed));
  // An imported name hides the global of that name, and the import itself is checked.
  walk(source.tree, (node) => {
    if (ts.isImportSpecifier(node)) allowed.add(node.name.text);
  });
  walk(source.tree, (node) => findings.push(...judgeNode(source, node, allowed)));
  return findings;
}

function judgeImport(source: Source, one: Import, allowed: ReadonlySet<string>): readonly Finding[] {
  if (one.from.startsWith(".") || allowed.has(one.from)) return [];
  if (!(one.from in MODULES)) return [finding(source, one.node, `imports \`${one.from}\``)];
  const pure = MODULES[one.from];
  if (pure === undefined) return [];
  return (one.names ?? ["*"])
    .filter((name) => !pure.has(name))
    .map((name) => finding(source, one.node, `imports \`${name}\` of \`${one.from}\``));
}

function judgeNode(source: Source, node: ts.Node, allowed: ReadonlySet<string>): readonly Finding[] {
  if (ts.isPropertyAccessExpression(node) && FORBIDDEN_METHODS.test(node.name.text)) {
    return [finding(source, node, `calls \`${node.name.text}\``)];
  }
  if (ts.isCallExpression(node) && ts.isIdentifier(node.expression)) {
    const count = CALLBACK_ARGUMENTS[node.expression.text];
    if (count !== undefined && node.arguments.length >= count) {
      return [finding(source, node, `\`${node.expression.text}\` with a callback leaves the thread`)];
    }
  }
  if (!ts.isIdentifier(node) || !isReference(node) || allowed.has(node.text)) return [];
  if (FORBIDDEN_GLOBALS.has(node.text)) return [finding(source, node, `uses \`${node.text}\``)];
  if (node.text === "Math") return judgeMember(source, node, MATH);
  if (node.text === "AbortSignal") return judgeMember(source, node, ABORT_SIGNAL);
  return [];
}

/** Allows only the listed members of an object such as `Math`. Computed members, destructuring and passing the object on are findings. */
function judgeMember(source: Source, node: ts.Identifier, pure: ReadonlySet<string>): readonly Finding[] {
  const { parent } = node;
  if (ts.isPropertyAccessExpression(parent) && parent.expression === node && pure.has(parent.name.text)) return [];
  if (ts.isBinaryExpression(parent) && parent.operatorToken.kind === ts.SyntaxKind.InstanceOfKeyword) return [];
  return [finding(source, node, `uses \`${parent.getText(source.tree).slice(0, 60)}\``)];
}

/** True if the name stands for a value that the file did not make, and not for a type, a field or a declaration. */
function isReference(node: ts.Identifier): boolean {
  const { parent } = node;
  if (ts.isPropertyAccessExpression(parent) || ts.isQualifiedName(parent)) {
    return ts.isPropertyAccessExpression(parent) && parent.expression === node;
  }
  if (ts.isTypeNode(parent) && !ts.isExpressionWithTypeArguments(parent)) return ts.isTypeQueryNode(parent);
  if (ts.isShorthandPropertyAssignment(parent)) return true;
  if (ts.isImportSpecifier(parent) || ts.isExportSpecifier(parent) || ts.isImportClause(parent)) return false;
  if (ts.isBindingElement(parent)) return parent.initializer === node;
  const named = parent as ts.Node & { readonly name?: ts.Node };
  return named.name !== node;
}
