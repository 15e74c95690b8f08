/** How a kind of collection is described. The types fail to compile if a public method or option is left out. */
import type { Lease, ReadsOf, WritesOf } from "../../../../src/collections/index.ts";
import type { PeerId } from "../../../../src/identity/index.ts";
import fc from "../../../support/property.ts";
import type { Change, Given, Model } from "./model.ts";

/** The values to try for each option. */
export type Choices<Name extends PropertyKey = string> = Readonly<Record<Name, readonly unknown[]>>;

/** A transaction can contain a `read` or a `write`. A `lone-write` returns `Written` too, but `on` does not offer it. */
export type MethodType = "read" | "wait" | "watch" | "write" | "lone-write" | "lock";

/** What a custom `call` can use. */
export interface Caller {
  /** What the callback of `update` returns to delete, in the release that makes the call. */
  readonly deletion: unknown;
  readonly self: PeerId;
  /** The leases that the program has acquired, oldest first. */
  readonly leases: { readonly key: unknown; readonly lease: Lease }[];
}

interface Extras<Args> {
  /** Calls the product. `method` appends the options. Default: passes the arguments in the order of their declaration. */
  call?(method: (...input: unknown[]) => unknown, args: Args, caller: Caller): unknown;
  /** The result if a condition does not hold. Without it, the call rejects. */
  readonly otherwise?: unknown;
  /** Options that the method always behaves as if it had been given. */
  readonly implied?: Given;
}

export interface Method<Type = MethodType, Options = Choices, Args = Given> extends Extras<Args> {
  readonly type: Type;
  readonly args: fc.Arbitrary<Args>;
  readonly options: Options;
  /** Applies the call to the model as if its conditions held, and returns the expected result. */
  expect(model: Model, args: Args): unknown;
}

export function method<const Type extends MethodType, Options extends Choices, Args extends Given>(
  type: Type,
  args: { [Name in keyof Args]: fc.Arbitrary<Args[Name]> },
  options: Options,
  expect: (model: Model, args: Args) => unknown,
  extras: Extras<Args> = {},
): Method<Type, Options> {
  return { type, args: fc.record(args), options, expect, ...extras } as Method<Type, Options>;
}

/** A method or property without arguments that only reads. */
export const getter = (expect: (model: Model) => unknown) => method("read", {}, {}, expect);

/** The fields of a function's last parameter, if all of them are optional. */
type OptionsOf<F> = F extends (...input: infer Input) => unknown
  ? Required<Input> extends [...unknown[], infer Last]
    ? unknown extends Last
      ? never
      : {} extends NonNullable<Last>
        ? keyof NonNullable<Last>
        : never
    : never
  : never;
export type ChoicesFor<F> = Choices<OptionsOf<F>>;

type TypeOf<C, Name> = Name extends keyof ReadsOf<C>
  ? "read" | "wait" | "watch"
  : "lock" | (Name extends keyof WritesOf<C> ? "write" : "lone-write");

export interface Kind<C = Record<never, never>, Define = unknown> {
  readonly definition: ChoicesFor<Define>;
  readonly methods: { readonly [Name in keyof C]: Method<TypeOf<C, Name>, ChoicesFor<C[Name]>> };
  /** Everything that the collection holds, as the product reports it and as the model expects it. */
  contents(collection: C): unknown;
  expectContents(model: Model): unknown;
  /** The event with which `watch` reports a change. */
  eventOf?(change: Change): unknown;
}
