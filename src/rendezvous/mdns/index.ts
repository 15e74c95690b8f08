import type { StartSearch } from "../types.ts";

export const startSearch: StartSearch = () => {
  throw new Error("not implemented");
};
