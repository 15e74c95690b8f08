// Compares two snapshots of the public types (test/lint/house/public-types.txt). Plain assignability cannot do this: it misses a removed option, and
// it rejects additions such as a new error code, or a new method on a handle that applications pass back to mosaik.
import { join } from "node:path";
import ts from "typescript";
import { ROOT } from "../compat/builds/releases.ts";
import { createProgram, diagnose } from "../lint/house/compiler.ts";

/** Who creates values of a type: the application (`input`) or mosaik (`output`). `names` checks only that nothing was removed. */
type Direction = "input" | "output" | "names";
const OPPOSITE = { input: "output", output: "input", names: "names" } as const;

/** Only mosaik creates these, so they may get new members even though applications pass them as arguments. */
const HANDLES =
  /^(Network|Group|Database|AdaptedDatabase|CollectionGroup|Queue|Lease|SimNode|SimMember|Machine|CollectionDefinition|StreamDefinition)$/;
const PRELUDE = `import type { IncomingMessage, ServerResponse } from "node:http";
import type { Server } from "node:net";
import type { StandardSchemaV1 } from "@standard-schema/spec";\n`;

const { TypeFlags, SymbolFlags } = ts;
/** Types that depend on a type argument. The programs in `programs/` cover them. */
const DEFERRED = TypeFlags.Conditional | TypeFlags.IndexedAccess | TypeFlags.Index | TypeFlags.Substitution;

/** Returns a line for each export of `before` that `after` removes or changes incompatibly. */
export function breakingChanges(before: string, after: string): string[] {
  const [old, now] = [parse(before), parse(after)];
  const files = { "test/released/before.d.ts": old.module, "test/released/after.d.ts": now.module };
  const program = createProgram([], files, { skipLibCheck: false, noUnusedLocals: false });
  // An unresolved name would count as `any`, which is compatible with everything.
  const problems = [...diagnose(program, Object.keys(files))];
  const checker = program.getTypeChecker();
  const [oldExports, newExports] = Object.keys(files).map((path) => {
    const file = program.getSourceFile(join(ROOT, path)) as ts.SourceFile;
    return (checker.getSymbolAtLocation(file) as ts.Symbol).exports as Map<string, ts.Symbol>;
  });
  const comparison = new Comparison(checker);
  for (const [label, name] of old.exports) {
    const [a, b] = [oldExports?.get(name), newExports?.get(name)];
    const problem = a && b && now.exports.has(label) ? comparison.ofExport(a, b) : " was removed";
    if (problem !== undefined) problems.push(label + problem);
  }
  return problems;
}

/** Joins the sections of a snapshot into one module, and lists the exports of each entry point. */
function parse(snapshot: string): { module: string; exports: Map<string, string> } {
  const statements = new Set<string>();
  const exports = new Map<string, string>();
  for (const section of snapshot.split(/^\/\/ ── /m).slice(1)) {
    const [entry = "", text = ""] = section.split(" ──\n");
    for (const statement of text.split(/^(?=\w|\/\* as )/m)) {
      statements.add(statement.trim());
      const [, alias, name] = /^(?:\/\* as (\w+) \*\/ )?export (?:declare )?\w+ (\w+)/.exec(statement) ?? [];
      if (name !== undefined && entry.startsWith("mosaik")) exports.set(`${entry}: ${alias ?? name}`, name);
    }
  }
  return { module: PRELUDE + [...statements].join("\n"), exports };
}

/** Each method returns the first incompatibility as a path with an explanation, or undefined if there is none. */
class Comparison {
  readonly #checker: ts.TypeChecker;
  readonly #results = new Map<ts.Type, Map<ts.Type, Partial<Record<Direction, string | undefined>>>>();

  constructor(checker: ts.TypeChecker) {
    this.#checker = checker;
  }

  ofExport(old: ts.Symbol, now: ts.Symbol): string | undefined {
    const checker = this.#checker;
    if (old.flags & SymbolFlags.Value) {
      if (!(now.flags & SymbolFlags.Value)) return " is no longer a value";
      const problem = this.#types(checker.getTypeOfSymbol(old), checker.getTypeOfSymbol(now), "output");
      if (problem !== undefined) return problem;
    }
    if (!(old.flags & SymbolFlags.Type)) return undefined;
    if (!(now.flags & SymbolFlags.Type)) return " is no longer a type";
    return this.#types(checker.getDeclaredTypeOfSymbol(old), checker.getDeclaredTypeOfSymbol(now), "names");
  }

  #types(old: ts.Type, now: ts.Type, given: Direction): string | undefined {
    const direction =
      given === "input" && [old.getSymbol(), old.aliasSymbol].some((symbol) => HANDLES.test(symbol?.name ?? ""))
        ? "output"
        : given;
    const byNew = this.#results.get(old) ?? new Map();
    const results = byNew.get(now) ?? {};
    this.#results.set(old, byNew.set(now, results));
    if (!(direction in results)) {
      // A recursive type finds this placeholder when it reaches itself.
      results[direction] = undefined;
      results[direction] = this.#compare(old, now, direction);
    }
    return results[direction];
  }

  #compare(old: ts.Type, now: ts.Type, direction: Direction): string | undefined {
    if (old === now || (old.flags & now.flags & (DEFERRED | TypeFlags.TypeParameter)) !== 0) return undefined;
    if (old.isUnion() || now.isUnion()) return this.#unions(old, now, direction);
    if (isBuiltIn(old) && old.getSymbol() === now.getSymbol()) {
      const [oldArguments, newArguments] = [old, now].map((type) =>
        this.#checker.getTypeArguments(type as ts.TypeReference),
      );
      return first(oldArguments ?? [], (type, at) => this.#types(type, newArguments?.[at] ?? type, direction));
    }
    if ([old, now].every(isStructured)) return this.#members(old, now, direction) ?? this.#calls(old, now, direction);
    const isWider = this.#checker.isTypeAssignableTo(old, now);
    const isNarrower = this.#checker.isTypeAssignableTo(now, old);
    if ({ input: isWider, output: isNarrower, names: isWider || isNarrower }[direction]) return undefined;
    return ` changed from ${this.#checker.typeToString(old)} to ${this.#checker.typeToString(now)}`;
  }

  /** An output may get new codes and variants, but not become nullable, for example. It keeps its codes, because applications compare with them. */
  #unions(old: ts.Type, now: ts.Type, direction: Direction): string | undefined {
    const [olds, nows] = [old, now].map((type) => (type.isUnion() ? type.types : [type])) as [ts.Type[], ts.Type[]];
    const isVariant = (type: ts.Type): boolean => type.isStringLiteral() || isStructured(type);
    const removed = first(direction === "input" ? olds : olds.filter(isVariant), (type) => {
      const candidates = nows.filter((other) => isStructured(other) === isStructured(type));
      const problems = nows.map((other) => this.#types(type, other, direction));
      if (problems.includes(undefined)) return undefined;
      if (isStructured(type) && candidates.length === 1) return this.#types(type, candidates[0] as ts.Type, direction);
      return ` no longer includes ${this.#checker.typeToString(type)}`;
    });
    if (removed !== undefined || direction !== "output") return removed;
    return first(nows, (type) => {
      const isNewVariant = isVariant(type) && olds.some((other) => other.flags === type.flags);
      if (isNewVariant || olds.some((other) => this.#types(other, type, direction) === undefined)) return undefined;
      return ` may now be ${this.#checker.typeToString(type)}`;
    });
  }

  #members(old: ts.Type, now: ts.Type, direction: Direction): string | undefined {
    const checker = this.#checker;
    const isRequired = (member: ts.Symbol | undefined): boolean =>
      member !== undefined && !(member.flags & SymbolFlags.Optional);
    const [olds, nows] = [old, now].map((type) => new Map(type.getProperties().map((member) => [member.name, member])));
    const changed = first(old.getProperties(), (member) => {
      const successor = nows?.get(member.name);
      if (successor === undefined) return `.${member.name} was removed`;
      if (member.declarations?.some((declaration) => !isOurs(declaration))) return undefined;
      const problem = this.#types(checker.getTypeOfSymbol(member), checker.getTypeOfSymbol(successor), direction);
      return problem && `.${member.name}${problem}`;
    });
    const required = first(direction === "input" ? now.getProperties() : [], (member) =>
      isRequired(member) && !isRequired(olds?.get(member.name)) ? `.${member.name} is now required` : undefined,
    );
    const [oldValues, newValues] = [old.getStringIndexType(), now.getStringIndexType()];
    const values =
      oldValues && (newValues ? this.#types(oldValues, newValues, direction) : " lost its index signature");
    return changed ?? required ?? values;
  }

  #calls(old: ts.Type, now: ts.Type, direction: Direction): string | undefined {
    return first([ts.SignatureKind.Call, ts.SignatureKind.Construct], (kind) =>
      first(this.#checker.getSignaturesOfType(old, kind), (signature) => {
        const overloads = this.#checker.getSignaturesOfType(now, kind);
        const problems = overloads.map((overload) => this.#signatures(signature, overload, direction));
        return problems.includes(undefined) ? undefined : (problems[0] ?? " can no longer be called");
      }),
    );
  }

  #signatures(old: ts.Signature, now: ts.Signature, direction: Direction): string | undefined {
    const checker = this.#checker;
    const required = ({ parameters }: ts.Signature): number =>
      parameters.filter(({ valueDeclaration }) => {
        const parameter = valueDeclaration as ts.ParameterDeclaration;
        return !parameter.dotDotDotToken && !checker.isOptionalParameter(parameter);
      }).length;
    if (direction === "output" && required(now) > required(old)) return "() requires more arguments";
    const constraints = first(old.typeParameters ?? [], (parameter, at) => {
      const [a, b] = [parameter, now.typeParameters?.[at]].map(
        (type) => type?.getConstraint() ?? checker.getUnknownType(),
      );
      const problem = this.#types(a as ts.Type, b as ts.Type, OPPOSITE[direction]);
      return problem && `<${parameter.symbol.name}>${problem}`;
    });
    const parameters = first(old.parameters, (parameter, at) => {
      const successor = now.parameters[at];
      if (successor === undefined) return `(${parameter.name}) was removed`;
      const [a, b] = [checker.getTypeOfSymbol(parameter), checker.getTypeOfSymbol(successor)];
      const problem = this.#types(a, b, OPPOSITE[direction]);
      return problem && `(${parameter.name})${problem}`;
    });
    const result = this.#types(old.getReturnType(), now.getReturnType(), direction);
    return constraints ?? parameters ?? (result && `()${result}`);
  }
}

function first<T>(items: readonly T[], check: (item: T, at: number) => string | undefined): string | undefined {
  return items.map(check).find((problem) => problem !== undefined);
}

const isOurs = (node: ts.Node): boolean => node.getSourceFile().fileName.includes("/test/released/");
const isStructured = (type: ts.Type): boolean => (type.flags & (TypeFlags.Object | TypeFlags.Intersection)) !== 0;

/** True for a class or interface of JavaScript or Node, such as `Promise`. */
function isBuiltIn(type: ts.Type): boolean {
  const symbol = type.getSymbol();
  return (
    symbol !== undefined &&
    (symbol.flags & (SymbolFlags.Class | SymbolFlags.Interface)) !== 0 &&
    !symbol.declarations?.some(isOurs)
  );
}
