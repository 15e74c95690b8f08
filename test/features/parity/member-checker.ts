import { join } from "node:path";
import ts from "typescript";
import { ROOT } from "../../support/root.ts";

/** A method that needs no arguments. */
export interface Method {
  readonly path: string;
  readonly name: string;
  readonly call: () => unknown;
  readonly returns: ts.Type;
}

const PRIMITIVES: readonly (readonly [ts.TypeFlags, string])[] = [
  [ts.TypeFlags.StringLike, "string"],
  [ts.TypeFlags.NumberLike, "number"],
  [ts.TypeFlags.BigIntLike, "bigint"],
  [ts.TypeFlags.BooleanLike, "boolean"],
  [ts.TypeFlags.VoidLike, "undefined"],
];

/** Compares values with the types that the compiler has for them, member by member. */
export class MemberChecker {
  readonly findings: string[] = [];
  /** The names of all types that it has met. */
  readonly typeNames = new Set<string>();
  readonly methods: Method[] = [];
  readonly #checker: ts.TypeChecker;

  constructor(checker: ts.TypeChecker) {
    this.#checker = checker;
  }

  check(path: string, value: unknown, declared: ts.Type): void {
    const candidates = (declared.isUnion() ? declared.types : [declared]).filter((one) => this.#mayBe(value, one));
    const [type] = candidates;
    if (type === undefined) {
      this.findings.push(`${path} is ${value === undefined ? "undefined" : `a ${typeof value}`}`);
    } else if (Array.isArray(value) && (this.#checker.isArrayType(type) || this.#checker.isTupleType(type))) {
      const [item] = this.#checker.getTypeArguments(type as ts.TypeReference);
      if (item !== undefined && value.length > 0) this.check(`${path}[0]`, value[0], item);
    } else if (candidates.length === 1 && Object(value) === value) this.#checkMembers(path, value as object, type);
  }

  #checkMembers(path: string, owner: object, type: ts.Type): void {
    this.typeNames.add((type.aliasSymbol ?? type.symbol)?.name);
    // The members of a promise or a `Set` are the runtime's, but a handle must have those that it inherits.
    if (type.symbol?.declarations?.every(isFromLibrary) === true && !(type.symbol.flags & ts.SymbolFlags.TypeLiteral))
      return;
    for (const member of type.getProperties()) {
      const symbol = /^__@(\w+)@/.exec(member.name)?.[1];
      const name = symbol === undefined ? member.name : `[${symbol}]`;
      const key: PropertyKey = symbol === undefined ? member.name : Reflect.get(Symbol, symbol);
      const value: unknown = Reflect.get(owner, key);
      const memberType = this.#checker.getTypeOfSymbol(member);
      // Even if its type allows that, because nothing else would show that the member can ever have a value.
      // Only the result of a call may hold `undefined`, because an earlier call may have emptied the collection.
      if (value === undefined && !(path.endsWith("()") && key in owner)) {
        this.findings.push(`${path}.${name} is missing`);
        continue;
      }
      this.check(`${path}.${name}`, value, memberType);
      const signature = memberType.getNonNullableType().getCallSignatures().find(needsNoArguments);
      if (signature === undefined || typeof value !== "function") continue;
      const returns = this.#checker.getAwaitedType(signature.getReturnType()) as ts.Type;
      this.methods.push({ path: `${path}.${name}()`, name, call: () => value.call(owner), returns });
    }
  }

  #mayBe(value: unknown, type: ts.Type): boolean {
    if (type.flags & (ts.TypeFlags.Any | ts.TypeFlags.Unknown | ts.TypeFlags.TypeParameter)) return true;
    if (type.flags & ts.TypeFlags.Null) return value === null;
    if (type.isStringLiteral() || type.isNumberLiteral()) return value === type.value;
    const parts = type.isIntersection() ? type.types : [type];
    const primitive = PRIMITIVES.find(([flags]) => parts.some((part) => part.flags & flags));
    if (primitive !== undefined) return typeof value === primitive[1];
    return type.getCallSignatures().length > 0 ? typeof value === "function" : Object(value) === value;
  }
}

function isFromLibrary(declaration: ts.Declaration): boolean {
  return declaration.getSourceFile().fileName.startsWith(join(ROOT, "node_modules"));
}

function needsNoArguments(signature: ts.Signature): boolean {
  return signature.parameters.every(
    ({ valueDeclaration: node }) => node && ts.isParameter(node) && (node.questionToken ?? node.initializer),
  );
}
