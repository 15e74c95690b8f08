import type { Handle, ServerInit } from "@sveltejs/kit";
import { building } from "$app/env";
import { cluster } from "./lib/server/cluster.js";

export const init: ServerInit = async () => {
  if (!building) await cluster();
};

export const handle: Handle = async ({ event, resolve }) => {
  if (building || !["/livez", "/readyz"].includes(event.url.pathname)) return resolve(event);
  return (await cluster()).health(event.request);
};
