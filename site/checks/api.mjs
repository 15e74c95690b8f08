import { deepEqual, ok } from "node:assert/strict";
import { join, resolve } from "node:path";
import { test } from "node:test";
import ts from "typescript";
import { listOptions } from "../../scripts/reference.mjs";
import { entryPoints } from "../api.mjs";
import { BASE, ROOT } from "../paths.mjs";
import { site } from "./built-site.mjs";

const FOLDERS = [
  ["interfaces", ts.SymbolFlags.Interface],
  ["classes", ts.SymbolFlags.Class],
  ["type-aliases", ts.SymbolFlags.TypeAlias],
  ["variables", ts.SymbolFlags.Variable],
];

/** The types that have a page but cannot be imported. Export a type that users pass or receive, instead of adding it here. */
const NOT_EXPORTED = {
  "compute a type from a state machine's handlers":
    "Entries Given HandlerResult InputOf Invocation Invocations Received ReturnOf Synchronous Tagged",
  "check a class's list of commands": "CommandName CompleteList OnlyField",
  "select the methods of a collection":
    "Arities KindMethods METHODS MethodName OtherWrite ReadName Reads Table TrackedRead Write WriteName",
  "are a part of an exported type":
    "DefinitionOptions ErrorLabels ExposedCollections MachineMethods Prefix Rejected RemotePeerId ReplicaWhen TicketRule Watch",
  "are a part of a call's options":
    "CacheLifetime ClockOption EmitsOptions KeyOptions MachineParts PrefixOption PreviousOptions SnapshotOption SyncedOption TimerOption ValueOptions",
  "reject an async callback": "NotAsync",
  "stand for a different library's type": "Done DrizzleBase DrizzleSchema KnexConfig KnexFactory KnexInstance",
  "belong to a private constructor": "ErrorInit",
};

function createProgram(paths) {
  const { options } = ts.getParsedCommandLineOfConfigFile(join(ROOT, "tsconfig.build.json"), {}, ts.sys);
  const files = paths.map((path) => resolve(ROOT, path));
  return ts.createProgram(files, options);
}

/** Asks the compiler, not TypeDoc, for the members of every exported type and object. */
function* exportedTypes() {
  const program = createProgram([...entryPoints().values()]);
  const checker = program.getTypeChecker();
  const membersOf = (type) => {
    if (type.isUnion()) return type.types.flatMap(membersOf);
    const isObject = (type.isIntersection() ? type.types : [type]).every(({ flags }) => flags & ts.TypeFlags.Object);
    return isObject && !checker.isArrayLikeType(type) ? type.getProperties().filter(isPublic) : [];
  };
  for (const [entry, source] of entryPoints()) {
    const module = checker.getSymbolAtLocation(program.getSourceFile(source));
    for (const exported of module === undefined ? [] : checker.getExportsOfModule(module)) {
      const symbol = exported.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported;
      for (const [folder] of FOLDERS.filter(([, flag]) => symbol.flags & flag && isPublic(symbol))) {
        const type = folder === "variables" ? checker.getTypeOfSymbol(symbol) : checker.getDeclaredTypeOfSymbol(symbol);
        // An alias for a `Promise` or a `Uint8Array` need not explain it.
        const members = membersOf(type).filter((member) => folder !== "type-aliases" || !isExternal(member));
        yield { entry, folder, name: exported.name, isUnion: type.isUnion(), members: new Set(members.map(nameOf)) };
      }
    }
  }
}

function isPublic(symbol) {
  const [declaration] = symbol.declarations ?? [];
  const isPrivate = declaration !== undefined && ts.getCombinedModifierFlags(declaration) & ts.ModifierFlags.Private;
  return !isPrivate && !symbol.name.startsWith("#") && !symbol.getJsDocTags().some(({ name }) => name === "internal");
}

function isExternal({ declarations }) {
  return declarations?.[0].getSourceFile().fileName.includes("/node_modules/");
}

/** The compiler calls `[Symbol.iterator]` `__@iterator@12`. */
function nameOf({ name }) {
  return name.replace(/^__@(\w+)@\d+$/, "[$1]");
}

/** A type that several entry points export has one page, and a class that is exported as a type counts as an interface. */
function pageOf({ entry, folder, name }) {
  const file = `/${folder}/${name === "Index" ? "Index-type" : name}.html`;
  const own = `${BASE}api/${entry}${file}`;
  const paths = [
    own,
    own.replace("/classes/", "/interfaces/"),
    ...[...site.keys()].filter((path) => path.endsWith(file)),
  ];
  return paths.find((path) => site.has(path));
}

function contentOf(path) {
  return /<main.*<\/main>/s.exec(site.get(path))?.[0] ?? "";
}

function wordsIn(html) {
  return (
    html
      .replace(/<\/?span[^>]*>/g, "")
      .replace(/<[^>]*>/g, " ")
      .match(/\[\w+\]|[\w$~-]+/g) ?? []
  );
}

/** An interface or class has a heading for each member. A union may leave them to the pages that it links to. */
function namesOn(path, { folder, isUnion }) {
  const content = contentOf(path);
  if (folder === "interfaces" || folder === "classes") return wordsIn(content.match(/<h3.*?<\/h3>/g)?.join(" ") ?? "");
  const links = isUnion ? [...content.matchAll(/href="(\.[^"#]+)/g)] : [];
  return [path, ...links.map(([, link]) => new URL(link, `file://${path}`).pathname)].map(contentOf).flatMap(wordsIn);
}

test("the API page of a type shows all of its members", () => {
  const types = [...exportedTypes()];
  ok(types.find(({ name }) => name === "ReplicatedMap").members.has("size"));
  const missing = types.flatMap((type) => {
    const shown = namesOn(pageOf(type), type);
    return [...type.members]
      .filter((member) => !shown.includes(member))
      .map((member) => `${type.entry}: ${type.name}.${member}`);
  });
  deepEqual(missing, []);
});

test("only the listed helper types have a page without being exported", () => {
  const names = [...site.keys()].flatMap((path) => /\/not-exported\/[\w-]+\/(\w+)\.html$/.exec(path)?.[1] ?? []);
  deepEqual(names.sort(), Object.values(NOT_EXPORTED).join(" ").split(" ").sort());
});

test("the API pages have parameters, the comments of options, and whole sentences", () => {
  for (const [page, text] of [
    ["interfaces/Queue", "follow(list: ReplicatedList"],
    ["interfaces/ReplicatedMap", "get(key: Key): Value | undefined"],
    ["interfaces/ReplicatedMap", "Can be stale on a member"],
    ["interfaces/ReplicatedMap", "entry(key: Key): MapEntry"],
    ["interfaces/Collections", "Default: 64 MiB"],
    ["interfaces/Services", "the maximum number of running calls"],
    ["functions/defineService", "idempotent?"],
    ["type-aliases/Lifetime", "time to live"],
    ["type-aliases/GroupTuning", "electionTimeoutMs"],
    ["variables/UniqueId", "from(text: string)"],
    ["adapters/functions/bullBoardAdapter", "BullBoardOptions"],
    ["adapters/functions/fastifyRateLimitStore", "for @fastify/rate-limit: app.register"],
  ]) {
    ok(
      site
        .get(`${BASE}api/mosaik/${page}.html`)
        ?.replace(/<[^>]*>/g, "")
        .includes(text),
      `${page} lacks "${text}"`,
    );
  }
});

test("each link on the page of options leads to the whole comments of its options", () => {
  const index = `${BASE}docs/reference/options.html`;
  const links = contentOf(index).matchAll(/href="([^"#]+)[^>]*><code>([\w.]+)</g);
  const pages = new Map([...links].map(([, link, owner]) => [owner, new URL(link, `file://${index}`).pathname]));
  const lettersOf = (text) => text.toLowerCase().replace(/[^a-z\d]/g, "");
  const missing = listOptions(createProgram).filter(({ owner, comment, isShared }) => {
    const text = contentOf(pages.get(owner)).replace(/<[^>]*>|&#?\w+;/g, "");
    return !isShared && !lettersOf(text).includes(lettersOf(comment));
  });
  deepEqual(
    missing.map(({ owner, name }) => `${owner}: ${name}`),
    [],
  );
});
