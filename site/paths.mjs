import { join } from "node:path";
import { ROOT } from "../scripts/ensure-dependencies.mjs";

export { ROOT };
export const SITE = join(ROOT, "site");
/** The input of VitePress: the repository's pages at their usual paths, and the generated ones. */
export const PAGES = join(SITE, "build/pages");
export const DIST = join(SITE, "build/dist");
/** The path under which the site is hosted, with a slash at both ends. */
export const BASE = process.env.SITE_BASE || "/";
