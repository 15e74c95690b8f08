// The examples for clients run against the server that their page starts.
import { ok } from "node:assert/strict";
import { it } from "node:test";
import { program } from "../../support/program.ts";
import { Reader, type Step, textOf } from "./programs.ts";

const GUIDE = "docs/guides/clients.md";

/** The code blocks of a page or a section, with ports that `Reader` replaces with free ones. */
function blocksOf(language: string, page: string, heading?: string): readonly string[] {
  const blocks = textOf(page, heading).matchAll(new RegExp(`^\`\`\`${language}\\n(.*?)^\`\`\`$`, "gms"));
  return [...blocks].map(([, code = ""]) => code.replace(/\b808(\d)\b/g, "800$1"));
}

/** Types the page's first `sh` block, and waits for the server's URL. */
function serve(page: string): readonly Step[] {
  const [secret = "", token = "", server = ""] = blocksOf("sh", page)[0]?.split("\n") ?? [];
  ok(server.endsWith(" &"));
  const { options, path } = program("src/cli/index.ts");
  const cli = [process.execPath, ...options, path].map((word) => JSON.stringify(word)).join(" ");
  return [
    { command: `npx() { shift 3; ${cli} "$@"; }`, printed: [] },
    { command: secret, printed: [] },
    { command: token, printed: [] },
    {
      command: `${server.slice(0, -2)} --http 127.0.0.1:8000 | { head -n 1; cat > /dev/null; } &`,
      printed: ["http://127.0.0.1:8000/"],
    },
  ];
}

it("the guide's script and serverless function", async () => {
  const handler = blocksOf("ts", GUIDE, "Serverless functions").join("");
  await using reader = await Reader.open();
  await reader.follow([
    ...serve(GUIDE),
    { file: "script.mjs", program: blocksOf("ts", GUIDE, "Scripts").join("") },
    { command: "node script.mjs || echo failed", printed: ["[ [ 'tea', 10 ] ]"] },
    { file: "function.mjs", program: `${handler}console.log(await (await POST()).text());` },
    { command: "node function.mjs || echo failed", printed: ['{"isSold":true}'] },
  ]);
});

it("the guide's gateway and worker, which both exit on SIGTERM", async () => {
  const [api = "", worker = ""] = blocksOf("ts", GUIDE, "A gateway in your own service");
  await using reader = await Reader.open();
  await reader.follow([
    { file: "api.mjs", program: `${api}console.log("ready");` },
    { file: "worker.mjs", program: worker },
    { command: "export MOSAIK_HTTP_TOKEN=a-token-for-this-test; node api.mjs & api=$!", printed: ["ready"] },
    { command: "node worker.mjs &", printed: ["receipt for customer@example.com"] },
    { command: "kill $!; wait $!; echo $?", printed: ["0"] },
    { command: "kill $api; wait $api; echo $?", printed: ["0"] },
  ]);
});
