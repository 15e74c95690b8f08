// "An order is stuck" in the workflow guide, with the guide's service and worker as real processes.
import { equal, ok } from "node:assert/strict";
import { it } from "node:test";
import { Reader, stepsOf, type Typed, textOf } from "../../lint/docs/programs.ts";
import { program } from "../../support/program.ts";

const PAGE = "docs/guides/workflows.md";
const SECTION = "An order is stuck";
const JOB_ID = /\b[\da-f]{16}-\d+-\d+-\d+\b/g;
const END = "end of output";

/** @throws if the page no longer has the text */
function edited(text: string, from: string | RegExp, to: string): string {
  const result = text.replace(from, () => to);
  ok(result !== text, `the guide no longer has ${from}`);
  return result;
}

/** The guide's programs as a service that keeps running, and a provider that rejects its credential until a file exists. */
function programsOfGuide(): { orders: string; payments: string } {
  const [orders = "", payments = ""] = stepsOf(PAGE).flatMap((step) => ("file" in step ? [step.program] : []));
  const serve = /^```typescript\n(.*?)^```$/ms.exec(textOf(PAGE, SECTION))?.[1];
  const service = `import { createServer } from "node:http"; import { gateway } from "mosaik/gateway"; ${serve}
    const events = orders.watch();
    await orders.execute({ place: "curry" });
    for await (const { result } of events) if (/stuck|waiting/.test(result?.status)) writeFileSync(result.status, "");`;
  const provider = `if (!existsSync("renewed")) throw new Error("the credential has expired");
    appendFileSync("charges", _idempotencyKey + "\\n"); }`;
  const files = 'import { appendFileSync, existsSync, writeFileSync } from "node:fs";\n';
  return {
    orders: files + edited(edited(orders, /^const events.*/ms, service), "5_000", "900_000"),
    payments: files + edited(edited(payments, /\}\n$/, provider), "\n});", "\n}, { backoffMs: 10 });"),
  };
}

/** Ids, hosts, stacks, times and the widths of columns differ from run to run. */
function masked(lines: readonly string[]): string {
  const text = lines
    .join("\n")
    .replace(JOB_ID, "ID")
    .replace(/^( +at|worker) .*\n/gm, "");
  return text.replace(/\d{4}-\d\d-\d\d[T ][\d:.]+Z|(\d+(\.\d+)? ?(ms|s|min|m)\b ?)+/g, "TIME ").replace(/ +/g, " ");
}

it("the commands of the guide find and repair a stuck order", async () => {
  const { orders, payments } = programsOfGuide();
  const { options, path } = program("src/cli/index.ts");
  const cli = [process.execPath, ...options, path].map((word) => `'${word}'`).join(" ");
  await using reader = await Reader.open();
  const run = (command: string) => reader.typeUntil(`{ ${command}; } 2>&1; echo "${END} $?"`, END);
  const untilExists = (file: string) => run(`until [ -e "${file}" ]; do sleep 0.1; done`);
  await reader.save("orders.mjs", orders);
  await reader.save("payments.mjs", payments);
  await run(`mosaik() { ${cli} "$@"; }; export MOSAIK_HTTP_TOKEN=a-token-for-this-test`);
  await reader.type({ command: "node orders.mjs & node payments.mjs &", printed: [] });
  await untilExists("charge stuck");

  let [jobId, shown] = ["", ""];
  for (const { command, printed } of stepsOf(PAGE, SECTION) as Typed[]) {
    if (command.includes("jobs resume"))
      equal((await run("[ -e charges ]")).at(-1), `${END} 1`, "the paused queue has run its job");
    const lines = await run(command.replace(JOB_ID, jobId));
    equal(masked(lines), masked([...printed, `${END} 0`]), command);
    jobId ||= lines.join().match(JOB_ID)?.[0] ?? "";
    if (command.includes("jobs show")) shown = lines.join();
    if (command.includes("jobs pause")) await run("touch renewed");
    if (command.includes("jobs resume")) await untilExists("waiting");
  }
  const [key = "", ...rest] = await run("cat charges");
  ok(shown.includes(key) && rest.length === 1, "the provider got one charge, with the key that was shown");
  equal((await run("mosaik timers orders --prefix timeout/"))[0], "no timers with this prefix");
});
