/** Names of the invariants of access. `docs/internals/simulator.md` explains each. */
export type AccessInvariantName =
  | "access-strangers"
  | "access-ends"
  | "access-revoked"
  | "access-returns"
  | "access-newcomers"
  | "access-cuts-nothing"
  | "access-no-storm"
  | "access-roles";
