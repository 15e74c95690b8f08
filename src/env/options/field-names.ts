/** The fields of all members of a union. A type whose fields are not fixed, such as `unknown` or a `Record`, has none. */
type FieldOf<Options> = Options extends object
  ? string extends keyof Options
    ? never
    : keyof Options & string
  : never;

/** A list of type `string[]` shows no names to the compiler, so it lacks all fields. */
type Unlisted<Options, Names extends readonly string[]> = Exclude<
  FieldOf<Options>,
  string extends Names[number] ? never : Names[number]
>;

/**
 * A list that names every field of `Options`. Otherwise the compiler reports which it `lacks`, so a new option cannot
 * compile and then be rejected at run time. A list in a constant needs `as const`.
 */
export type FieldNames<Options, Names extends readonly string[]> = Names &
  ([Unlisted<Options, Names>] extends [never] ? unknown : { readonly lacks: Unlisted<Options, Names> });

/**
 * Declares the names for a check whose value has no type, or has a different type for each call. It takes two calls,
 * because TypeScript infers either all type arguments or none.
 */
export function fieldsOf<Options>(): <const Names extends readonly string[]>(
  names: FieldNames<Options, Names>,
) => Names {
  return (names) => names;
}
