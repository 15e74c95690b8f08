// curl [-b FILE] [-c FILE] HOST:PORT/PATH
//
// As much of curl as the manual uses, so that its tests need only Node and npm.
import { readFileSync, writeFileSync } from "node:fs";
import { parseArgs } from "node:util";

const options = { cookie: { type: "string", short: "b" }, "cookie-jar": { type: "string", short: "c" } };
const { values, positionals } = parseArgs({ options, allowPositionals: true });
const headers = values.cookie === undefined ? {} : { cookie: readFileSync(values.cookie, "utf8") };
const response = await fetch(`http://${positionals[0]}`, { headers });
const cookies = response.headers.getSetCookie().map((cookie) => cookie.split(";")[0]);
if (values["cookie-jar"] !== undefined) writeFileSync(values["cookie-jar"], cookies.join("; "));
process.stdout.write(await response.text());
