// The options that decide which code the build may drop. A getter can throw or have an effect, so every read of a property must stay.

/** For Rollup. Modules of this package only define what they export, as package.json says. */
export const TREESHAKE = { moduleSideEffects: false };

/** For Terser. */
export const COMPRESS = {
  passes: 2,
  // An inlined function would be allocated again for each call.
  reduce_funcs: false,
  hoist_funs: true,
  // By default, Terser drops an unused read from a value that cannot be null.
  pure_getters: false,
};
