import { APPLICATION } from "./application.ts";
import { BUNDLERS } from "./bundlers.ts";
import { EXCHANGE } from "./exchange.ts";
import { FRAMEWORKS } from "./frameworks.ts";
import { KEYV } from "./keyv.ts";
import { LINTERS } from "./linters.ts";
import { MANAGERS } from "./managers.ts";
import { NESTJS } from "./nestjs.ts";
import { NEWEST } from "./newest.ts";
import { NODES } from "./nodes.ts";
import { NUXT } from "./nuxt.ts";
import { OPTIONAL_PEERS } from "./optional-peers.ts";
import { PM2 } from "./pm2.ts";
import { PROJECTS } from "./projects.ts";
import { COUNTER_FROM_GIT, README } from "./readme.ts";
import { RELEASED } from "./released.ts";
import { RUNTIMES } from "./runtimes.ts";
import { SHARDS } from "./shards.ts";
import { STORE_RECIPES } from "./store-recipes.ts";
import { SVELTEKIT } from "./sveltekit.ts";
import type { Trial } from "./trial.ts";
import { VITE } from "./vite.ts";

/** Long ones come first, so that both places have work until the end. */
export const TRIALS: readonly Trial[] = [
  ...PM2,
  ...NODES,
  NEWEST,
  APPLICATION,
  EXCHANGE,
  SHARDS,
  FRAMEWORKS,
  NESTJS,
  NUXT,
  BUNDLERS,
  ...STORE_RECIPES,
  KEYV,
  VITE,
  SVELTEKIT,
  COUNTER_FROM_GIT,
  ...MANAGERS,
  ...OPTIONAL_PEERS,
  ...PROJECTS,
  ...RUNTIMES,
  LINTERS,
  RELEASED,
  README,
];
