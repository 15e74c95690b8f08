// Generates the API pages with TypeDoc, for every export of package.json.
import { existsSync } from "node:fs";
import { join } from "node:path";
import { Application, Comment, Converter, OptionDefaults, ReflectionFlag, ReflectionKind, TypeScript } from "typedoc";
import { MemberRouter } from "typedoc-plugin-markdown";
import {
  describeStandardMember,
  keepInheritedMembers,
  linkAlternatives,
  listBorrowedMembers,
  skipInternalMembers,
} from "./api-members.mjs";
import { read } from "./pages.mjs";
import { PAGES, ROOT } from "./paths.mjs";

/** The source file of each entry point, by the name under which users import it. */
export function entryPoints() {
  const subpaths = Object.keys(JSON.parse(read("package.json")).exports).filter((path) => !path.endsWith(".json"));
  return new Map(
    subpaths.map((subpath) => {
      const name = subpath.replace(".", "mosaik");
      const source = join(ROOT, "src", subpath, "index.ts");
      if (!existsSync(source)) throw new Error(`package.json exports ${name}, so its source must be ${source}`);
      return [name, source.replaceAll("\\", "/")];
    }),
  );
}

/** VitePress would take the page of the type `Index` for the index of its folder. */
class Router extends MemberRouter {
  getIdealBaseName(reflection) {
    return super.getIdealBaseName(reflection).replace(/\/Index$/, "/Index-type");
  }
}

/** @returns a list of the entry points, as Markdown */
export async function writeApi() {
  const entries = entryPoints();
  const app = await Application.bootstrapWithPlugins({
    plugin: ["typedoc-plugin-markdown", "typedoc-plugin-missing-exports"],
    // Public types are built from helper types, whose pages they link to. `checks/api.mjs` lists those.
    internalModule: "not-exported",
    entryPoints: [...entries.values()],
    tsconfig: join(ROOT, "tsconfig.build.json"),
    out: join(PAGES, "api"),
    // `npm run typecheck` does that.
    skipErrorChecking: true,
    logLevel: "Warn",
    router: "site",
    readme: "none",
    entryFileName: "index",
    disableSources: true,
    excludeInternal: true,
    excludeExternals: true,
    sort: ["source-order"],
    hidePageHeader: true,
    useCodeBlocks: true,
    expandParameters: true,
    expandObjects: true,
    blockTags: [...OptionDefaults.blockTags, "@outcome"],
    pageTitleTemplates: { member: ({ rawName }) => rawName.replace(/<.*|\(\)/s, "") },
    hideBreadcrumbs: true,
    parametersFormat: "htmlTable",
    groupOrder: ["Functions", "Variables", "Classes", "Interfaces", "Type Aliases", "*"],
    indexFormat: "table",
    sanitizeComments: true,
  });
  keepInheritedMembers(app.converter);
  skipInternalMembers(app.converter);
  app.converter.on(Converter.EVENT_CREATE_DECLARATION, (context, reflection) => {
    const symbol = context.getSymbolFromReflection(reflection);
    const entry = [...entries].find(([, path]) => path === symbol?.declarations?.[0]?.fileName);
    if (entry !== undefined) [reflection.name] = entry;
    // TypeDoc would take the header of an index.ts for the comment of its first exports.
    else if (symbol !== undefined && reflection.parent.kindOf(ReflectionKind.Module))
      reflection.comment = context.getComment(symbol, reflection.kind);
    const hasNamedType = reflection.kindOf(ReflectionKind.Variable) && reflection.type?.type === "reference";
    if (hasNamedType || reflection.kindOf(ReflectionKind.TypeAlias))
      listBorrowedMembers(reflection, symbol, context.checker);
  });
  // The compiler forgets the name of `MapEntry<V>` in `MapEntry<V> | undefined`, so take such return types from the source.
  app.converter.on(Converter.EVENT_CREATE_SIGNATURE, (context, signature, declaration) => {
    if (declaration?.type?.kind === TypeScript.SyntaxKind.UnionType)
      signature.type = context.converter.convertType(context.withScope(signature), declaration.type);
    // It also forgets the names and comments in the type of an optional parameter.
    for (const { name, questionToken, type } of declaration?.parameters ?? []) {
      const parameter = signature.parameters?.find((one) => one.name === name?.text);
      if (parameter !== undefined && questionToken && type?.kind === TypeScript.SyntaxKind.IntersectionType)
        parameter.type = context.converter.convertType(context.withScope(signature).withScope(parameter), type);
    }
  });
  // The priority puts this before TypeDoc matches `@param options.name` with fields.
  app.converter.on(
    Converter.EVENT_RESOLVE_BEGIN,
    ({ project }) => {
      for (const reflection of Object.values(project.reflections)) reflection.type &&= unwrap(reflection.type);
    },
    1_000,
  );
  app.converter.on(Converter.EVENT_RESOLVE_END, ({ project }) => {
    project.getReflectionsByKind(ReflectionKind.Parameter).forEach(listFields);
    project.getReflectionsByKind(ReflectionKind.SomeMember).forEach(describeStandardMember);
    project.getReflectionsByKind(ReflectionKind.TypeAlias).forEach(linkAlternatives);
  });
  app.renderer.defineRouter("site", Router);
  const project = await app.convert();
  if (project !== undefined) app.validate(project);
  if (project !== undefined) await app.generateOutputs(project);
  if (project === undefined || app.logger.hasErrors()) throw new Error("TypeDoc failed: see its errors above");
  return `## Entry points\n\n${[...entries.keys()].map((name) => `- [\`${name}\`](/api/${name}/index.md)\n`).join("")}`;
}

/** Turns `Options<{ … }>` and `Readonly<{ … }>` into plain object types, because TypeDoc does not show the comments inside a type argument. */
function unwrap(type) {
  type.types &&= type.types.map(unwrap);
  type.typeArguments &&= type.typeArguments.map(unwrap);
  type.elementType &&= unwrap(type.elementType);
  const [inner] = type.typeArguments ?? [];
  if (type.name === "Readonly" && inner.type === "intersection") return inner;
  if (inner?.type !== "reflection" || !["Options", "Readonly"].includes(type.name)) return type;
  const flag = type.name === "Options" ? ReflectionFlag.Optional : ReflectionFlag.Readonly;
  for (const field of inner.declaration.children ?? []) field.setFlag(flag);
  return inner;
}

/** Adds the fields of a parameter such as `Deadline & { … }` to its comment, because the Markdown plugin expands only plain object types. */
function listFields(parameter) {
  if (parameter.type?.type === "reflection") return;
  for (const { name, comment } of fieldsIn(parameter.type).filter((field) => field.comment !== undefined)) {
    parameter.comment ??= new Comment();
    parameter.comment.summary.push({ kind: "text", text: `\n\n- \`${name}\`: ` }, ...comment.summary);
  }
}

function fieldsIn(type) {
  return type?.declaration?.children ?? (type?.types ?? type?.typeArguments ?? []).flatMap(fieldsIn);
}
