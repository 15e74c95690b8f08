// The process must exit without closing its clients.
import { connect } from "mosaik/client";
import { useClient } from "./use-client.mjs";

const [url, token] = process.argv.slice(2);
console.log(await useClient(connect(url, { token }), "default"));
console.log(await useClient(connect(url, { token, fetch }), "fetch"));
