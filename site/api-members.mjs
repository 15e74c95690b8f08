// TypeDoc shows only the members that a type declares or inherits from our own interfaces. These functions add the others.
import { Comment, ReflectionKind, TypeScript } from "typedoc";

/** The comments of the members that come from the standard library, where they have none. */
const STANDARD_MEMBERS = {
  "ReadonlyMap.get":
    "Returns the value of a key, or `undefined`. It reads local memory, so call `sync` on the group first to see the latest writes of other processes.",
  "ReadonlyMap.has": "Whether the key exists. Like `get`, it reads local memory.",
  "ReadonlyMap.size": "The number of entries.",
  "ReadonlyMap.forEach": "Calls a function for each entry.",
  "AsyncDisposable.[asyncDispose]": "Runs at the end of the block that declares this object with `await using`.",
  "Iterable.[iterator]": "Supports `for … of` and spreading.",
  "AsyncIterable.[asyncIterator]": "Supports `for await`.",
};

/** `excludeExternals` keeps pages for `Promise` and `Map` off the site, but would also drop what our types inherit, such as `get` of a map. */
export function keepInheritedMembers(converter) {
  const shouldIgnore = converter.shouldIgnore.bind(converter);
  converter.shouldIgnore = (symbol, ...rest) => {
    const isMember = (symbol.flags & TypeScript.SymbolFlags.ClassMember) !== 0;
    const isStatic = symbol.declarations?.[0]?.parent.name?.text === "ErrorConstructor";
    return (!isMember || isStatic) && shouldIgnore(symbol, ...rest);
  };
}

/** `excludeInternal` removes a member only after the types that it names have got their pages. */
export function skipInternalMembers(converter) {
  const shouldIgnore = converter.shouldIgnore.bind(converter);
  converter.shouldIgnore = (symbol, ...rest) => symbol.declarations?.every(isInternal) || shouldIgnore(symbol, ...rest);
}

function isInternal(declaration) {
  return TypeScript.getJSDocTags(declaration).some(({ tagName }) => tagName.text === "internal");
}

export function describeStandardMember(member) {
  const text = STANDARD_MEMBERS[member.inheritedFrom?.name];
  if (text !== undefined) (member.signatures?.[0] ?? member).comment = new Comment([{ kind: "text", text }]);
}

/**
 * Lists the members that a type alias or a constant gets from other types. Without them, the page of
 * `Deadline = Wait & { timeoutMs }` would not mention `signal`, nor link to `Wait`.
 */
export function listBorrowedMembers(reflection, symbol, checker) {
  const isAlias = reflection.kindOf(ReflectionKind.TypeAlias);
  const type = isAlias ? checker.getDeclaredTypeOfSymbol(symbol) : checker.getTypeOfSymbol(symbol);
  const declaration = isAlias ? symbol.declarations.find(TypeScript.isTypeAliasDeclaration) : symbol.valueDeclaration;
  const isBorrowed = (node) =>
    !TypeScript.findAncestor(node, (parent) => parent === declaration) &&
    !node.getSourceFile().fileName.includes("/node_modules/");
  const lines = checker
    .getPropertiesOfType(type)
    .filter(({ name, declarations = [] }) => /^[a-z]/i.test(name) && declarations.every(isBorrowed))
    .filter((member) => !member.getJsDocTags().some(({ name }) => name === "internal"))
    .map((member) => lineOf(member, checker));
  if (lines.length > 0 && !checker.isArrayLikeType(type))
    append(reflection, [{ kind: "text", text: "\n\nMembers from other types:\n" }, ...lines.flat()]);
}

function lineOf(member, checker) {
  const isOptional = (member.flags & TypeScript.SymbolFlags.Optional) !== 0;
  const type = checker.typeToString(checker.getTypeOfSymbol(member));
  const code = isOptional ? `${member.name}?: ${type.replace(/ \| undefined$/, "")}` : `${member.name}: ${type}`;
  const comment = TypeScript.displayPartsToString(member.getDocumentationComment(checker)).replace(/\s+/g, " ");
  // Text is escaped for Markdown, and code is not.
  const parts = `\n- \`${code}\`${comment && `. ${comment}`}`.split(/(`.*?`)/);
  return parts.map((text) => ({ kind: text.startsWith("`") ? "code" : "text", text }));
}

/** The members of a union are on the pages of its alternatives, which its code block cannot link to. */
export function linkAlternatives(alias) {
  const targets = alias.type?.type === "union" ? alias.type.types.flatMap((type) => type.reflection ?? []) : [];
  const links = targets.flatMap((target, at) => [
    { kind: "text", text: at === 0 ? "\n\nSee " : ", " },
    { kind: "inline-tag", tag: "@link", text: target.name, target },
  ]);
  if (links.length > 0) append(alias, [...links, { kind: "text", text: "." }]);
}

function append(reflection, parts) {
  reflection.comment ??= new Comment();
  reflection.comment.summary.push(...parts);
}
