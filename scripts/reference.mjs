// Generates docs/reference/ from the doc comments of the public types. Run `npm test -- --update test/lint/docs/reference.long.test.ts` to regenerate
// it.
//
// A page has two parts. The text above the mark is written by hand, and the text below it is generated. The mark stays, so the upper part can be
// edited in the page.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import ts from "typescript";
import { ROOT } from "./ensure-dependencies.mjs";

const MARK =
  "<!-- Generated from the doc comments in src/. To update, edit them and run: npm test -- --update test/lint/docs/reference.long.test.ts -->";
const ENTRIES = {
  mosaik: "src/index.ts",
  "mosaik/adapters": "src/adapters/index.ts",
  "mosaik/http": "src/http/index.ts",
  "mosaik/sim": "src/sim/index.ts",
  "mosaik/testing": "src/testing/index.ts",
  "mosaik/tickets": "src/tickets/index.ts",
  "mosaik/tdx": "src/tdx/index.ts",
};
const WIDTH = 120;

/** Headings of the page of options, each with the types whose fields it lists. All other exports are on the page of functions. */
const OPTIONS = {
  "Network.create": ["NetworkOptions"],
  "network.groups.join": ["RoleOptions", "OpenOptions"],
  "Group tuning": ["GroupTuning"],
  "Group call options": ["Deadline", "Consistency", "RecoverOptions"],
  defineMachine: ["MachineParts"],
  defineStateMachine: ["StateMachineOptions"],
  "network.streams.produce": ["ProducerOptions"],
  "network.streams.consume": ["ConsumerOptions"],
  "Peer rules": ["PeerRule", "PeerCount", "AdmissionRule", "TicketRule"],
  "simulate, from mosaik/sim": ["SimulateOptions", "Faults"],
};

/** Parameters of a call besides the fields of these types. */
const NOTES = {
  "network.groups.join":
    "`machine` is the result of `defineMachine` or `defineStateMachine`. Without it, the group only elects a leader.",
};

/**
 * @param createProgram - returns the compiler's program for these paths in the repository
 * @returns the path of each page in the repository, and its text
 */
export function referencePages(createProgram) {
  const source = readPublicTypes(createProgram);
  return new Map(
    [
      ["docs/reference/options.md", optionsOf(source)],
      ["docs/reference/api.md", functionsOf(source)],
      ["docs/reference/errors.md", errorsOf(source)],
      ["docs/reference/metrics.md", metricsOf(source)],
    ].map(([path, lines]) => [path, `${handWritten(path)}${MARK}\n\n${lines.join("\n").trim()}\n`]),
  );
}

function handWritten(path) {
  const text = readFileSync(join(ROOT, path), "utf8");
  const end = text.indexOf(MARK);
  if (end < 0) throw new Error(`${path} is missing the marker for the generated part: ${MARK}`);
  return text.slice(0, end);
}

function readPublicTypes(createProgram) {
  const extra = ["src/env/errors.ts", "src/metrics/names.ts", "src/metrics/legacy-names.ts", "src/groups/api/types.ts"];
  const program = createProgram([...Object.values(ENTRIES), ...extra]);
  const checker = program.getTypeChecker();
  const exportsOf = (path) => {
    const module = checker.getSymbolAtLocation(program.getSourceFile(join(ROOT, path)));
    return checker.getExportsOfModule(module).map((symbol) => ({
      name: symbol.name,
      symbol: symbol.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol,
    }));
  };
  return { checker, exportsOf };
}

// ── Pages ──

function optionsOf({ checker, exportsOf }) {
  const all = new Map(
    [...Object.values(ENTRIES), "src/groups/api/types.ts"].flatMap(exportsOf).map((item) => [item.name, item.symbol]),
  );
  return Object.entries(OPTIONS).flatMap(([heading, names]) => [
    `## ${heading}`,
    "",
    ...(heading in NOTES ? [...wrap(NOTES[heading], ""), ""] : []),
    ...names.flatMap((name) => {
      const symbol = all.get(name);
      if (symbol === undefined) throw new Error(`${name} is not a public type`);
      const [declaration] = symbol.declarations;
      const fields = fieldsOf(checker, declaration);
      const head = names.length > 1 ? [`### ${name}`, ""] : [];
      const body = fields.length > 0 ? [...fields.flatMap((field) => fieldLines(field)), ""] : codeOf(declaration);
      return [...head, ...textLines(symbol, checker), ...body];
    }),
  ]);
}

function functionsOf({ checker, exportsOf }) {
  const onOptionsPage = new Set(Object.values(OPTIONS).flat());
  return Object.entries(ENTRIES).flatMap(([entry, path]) => [
    `## ${entry}`,
    "",
    ...exportsOf(path)
      .filter(({ name }) => !onOptionsPage.has(name))
      .sort((a, b) => (a.name.toLowerCase() < b.name.toLowerCase() ? -1 : 1))
      .flatMap(({ name, symbol }) => [`### ${name}`, "", ...exportLines(checker, symbol)]),
  ]);
}

function errorsOf({ exportsOf }) {
  const details = exportsOf("src/env/errors.ts").find(({ name }) => name === "ErrorDetails").symbol.declarations[0];
  return details.members.flatMap((member) => {
    const tags = ts.getJSDocTags(member);
    const outcome = tags.find(({ tagName }) => tagName.text === "outcome");
    const names = namesOfDetails(member.type);
    return [
      `## ${member.name.text}`,
      "",
      ...wrap(commentOf(member) ?? "", ""),
      "",
      ...wrap(`*Outcome*: ${oneLine(ts.getTextOfJSDocComment(outcome?.comment) ?? "none")}.`, "- "),
      ...(names.length > 0 ? wrap(`*Details*: ${names.map((name) => `\`${name}\``).join(", ")}.`, "- ") : []),
      "",
    ];
  });
}

function metricsOf({ exportsOf }) {
  const callsIn = (path, constant) => {
    const calls = [];
    const visit = (node) => {
      if (ts.isCallExpression(node)) calls.push({ kind: node.expression.getText(), args: node.arguments });
      else ts.forEachChild(node, visit);
    };
    visit(exportsOf(path).find(({ name }) => name === constant).symbol.declarations[0]);
    return calls;
  };
  const names = callsIn("src/metrics/names.ts", "METRICS").map(({ kind, args }) => {
    const [name, labels, help] = args.map(({ text }) => text);
    return `| \`mosaik_${name}\` | ${kind} | ${labels.replaceAll(/\w+/g, "`$&`")} | ${help} |`;
  });
  const released = callsIn("src/metrics/legacy-names.ts", "RELEASED_METRICS").map(
    ({ args: [name, help] }) => `| \`mosaik_${name.text}\` | ${help.text} |`,
  );
  return [
    ...["## All metrics", "", "| Name | Type | Labels | Description |", "|---|---|---|---|", ...names, ""],
    ...[
      "## Old names",
      "",
      "These names date from version 0.1.0. They are still exported, and each one's help text names its replacement.",
      "",
    ],
    ...["| Name | Description |", "|---|---|", ...released],
  ];
}

// ── One declaration ──

function exportLines(checker, symbol) {
  const declarations = symbol.declarations.filter((node) => !ts.isImportSpecifier(node));
  const [declaration] = declarations;
  const text = textLines(symbol, checker);
  if (ts.isFunctionDeclaration(declaration)) return [...codeOf(declaration), ...text];
  const members = membersOf(declaration);
  if (members === undefined) return [...text, ...codeOf(declaration)];
  const bases = (declaration.heritageClauses ?? []).flatMap((clause) =>
    clause.types.map((type) => `\`${type.getText()}\``),
  );
  const calls = members.filter(isCall);
  const fields = members.filter((member) => !isCall(member) && member.name !== undefined);
  return [
    ...text,
    ...(bases.length > 0 ? [...wrap(`Extends ${bases.join(" and ")}.`, ""), ""] : []),
    ...fields.flatMap((member) => fieldLines(member)),
    ...(fields.length > 0 ? [""] : []),
    ...calls.flatMap((member) => [
      `#### ${symbol.name}.${member.name.getText()}`,
      "",
      ...codeOf(member),
      ...textLines(member),
    ]),
  ];
}

function isCall(member) {
  return (
    ts.isMethodSignature(member) ||
    ts.isMethodDeclaration(member) ||
    (member.type !== undefined && ts.isFunctionTypeNode(member.type))
  );
}

function membersOf(declaration) {
  if (ts.isInterfaceDeclaration(declaration)) return declaration.members;
  if (ts.isClassDeclaration(declaration)) return declaration.members.filter(isPublic);
  const type = declaration.type;
  if (type === undefined) return undefined;
  if (ts.isTypeLiteralNode(type)) return type.members;
  // `Readonly<{ ... }>`, `Options<{ ... }>`
  const [inner] = type.typeArguments ?? [];
  return inner !== undefined && ts.isTypeLiteralNode(inner) ? inner.members : undefined;
}

function isPublic(member) {
  if (member.name === undefined || ts.isPrivateIdentifier(member.name)) return false;
  const isHidden = ts.getCombinedModifierFlags(member) & ts.ModifierFlags.Private;
  return !isHidden && !ts.getJSDocTags(member).some(({ tagName }) => tagName.text === "internal");
}

/** The fields of a type, including those of its parts. A union of shapes has none. */
function fieldsOf(checker, declaration) {
  const type = checker.getTypeAtLocation(declaration.name);
  if (type.isUnion()) return [];
  return type
    .getProperties()
    .flatMap((property) => (property.declarations ?? []).slice(0, 1))
    .filter((node) => node.type !== undefined || ts.isMethodSignature(node));
}

function fieldLines(member) {
  const type = typeOf(ts.isMethodSignature(member) ? member : (member.type ?? member));
  const text = commentOf(member);
  return wrap(`**\`${member.name.getText()}\`** \`${type}\`${text === undefined ? "" : `: ${text}`}`, "- ");
}

/** The type as users write it. `undefined` is left out, since each option may be undefined. */
function typeOf(node) {
  return oneLine(sourceOf(node))
    .replace(/ \| undefined$/, "")
    .replace(/^\((\(.*\) => .*)\)$/, "$1")
    .replace(/\bOneOrMore<(\w+)>/g, "$1 | $1[]");
}

/** The text of a comment, then its parameters, errors and results. */
function textLines(symbolOrNode, checker) {
  const isSymbol = checker !== undefined;
  const node = isSymbol ? symbolOrNode.declarations[0] : symbolOrNode;
  const owner = ts.isVariableDeclaration(node) ? node.parent.parent : node;
  const text = commentOf(owner, "\n\n");
  const paragraphs = (text ?? "").split("\n\n").filter((part) => part !== "");
  const tags = ts.getJSDocTags(owner).flatMap((tag) => {
    const comment = oneLine(ts.getTextOfJSDocComment(tag.comment) ?? "");
    if (tag.tagName.text === "param") return [`\`${tag.name.getText()}\`: ${comment.replace(/^- /, "")}`];
    if (tag.tagName.text === "throws") return [`Throws ${comment}`];
    return tag.tagName.text === "returns" ? [`Returns ${comment}`] : [];
  });
  return [
    ...paragraphs.flatMap((part, at) => {
      const isItem = part.startsWith("- ");
      const lines = isItem ? wrap(part.slice(2), "- ") : wrap(part, "");
      return isItem && paragraphs[at + 1]?.startsWith("- ") ? lines : [...lines, ""];
    }),
    ...tags.flatMap((part) => wrap(part, "- ")),
    ...(tags.length > 0 ? [""] : []),
  ];
}

function commentOf(node, separator = " ") {
  const [comment] = ts.getJSDocCommentsAndTags(node).filter(ts.isJSDoc).slice(-1);
  const text = comment === undefined ? undefined : ts.getTextOfJSDocComment(comment.comment);
  if (text === undefined) return undefined;
  // Items of a list stay apart, or become sentences if the text is one line.
  const parts = text.split(/\n\s*\n|\n(?= *- )/).map(oneLine);
  return (separator === " " ? parts.map((part) => part.replace(/^- /, "")) : parts).join(separator);
}

/** The code of a declaration as in the source, without comments and bodies. Empty if it is long or has conditional types. */
function codeOf(node) {
  const text = sourceOf(node);
  // A list of codes is worth showing at any length.
  const isLong =
    text.split("\n").filter((line) => !/^ +\| "[\w-]+"$/.test(line)).length > 24 ||
    / extends [^?]+\? /.test(text.replace(/<[^>]*>/g, ""));
  return isLong ? [] : ["```typescript", ...text.split("\n"), "```", ""];
}

function sourceOf(node) {
  const end = ts.isFunctionDeclaration(node) ? node.body.getStart() : node.getEnd();
  const source = node.getSourceFile();
  const { character } = source.getLineAndCharacterOfPosition(node.getStart());
  const indent = new RegExp(`^ {0,${character}}`);
  return source.text
    .slice(node.getStart(), end)
    .replace(/\/\*.*?\*\/ ?|^ *\/\/.*\n/gms, "")
    .replace(/\bexport (type|interface|function|const|class) /, "$1 ")
    .replace(/^readonly /, "")
    .split("\n")
    .map((line) => line.replace(indent, "").trimEnd())
    .filter((line) => line !== "")
    .join("\n")
    .replace(/[;,]$/, "");
}

function namesOfDetails(type) {
  const names = [];
  const visit = (node) => {
    if (ts.isPropertySignature(node)) names.push(node.name.text);
    if (ts.isTypeReferenceNode(node) && node.typeName.getText() === "Rejected") names.push("rejected");
    ts.forEachChild(node, visit);
  };
  visit(type);
  return names;
}

function oneLine(text) {
  return text.replace(/\s+/g, " ").trim();
}

/** Wraps a text, but never inside code or links. @param bullet - the start of the first line. The others are indented as far */
function wrap(text, bullet) {
  const words = text.match(/(?:`[^`]+`|\[[^\]]*\]\([^)]*\)|[^\s`[]+|[`[])+/g) ?? [];
  const lines = [];
  let line = bullet;
  for (const word of words) {
    const isFirst = line === bullet || line.trim() === "";
    if (!isFirst && line.length + 1 + word.length > WIDTH) {
      lines.push(line);
      line = " ".repeat(bullet.length) + word;
    } else line += (isFirst ? "" : " ") + word;
  }
  return line.trim() === "" ? lines : [...lines, line];
}
