/** `mosaik/client` under the export condition `node`. It uses `node:http`, which loads faster than `fetch` and takes less CPU time. */
import { openClient } from "../client.ts";
import type { connect as portableConnect } from "../index.ts";
import { webEnv } from "../web-platform.ts";
import { httpFetch } from "./http-fetch.ts";

export { MosaikError, Rejection } from "../../env/index.ts";

export const connect: typeof portableConnect = (url, options) => openClient(webEnv, url, options, httpFetch);
