// The programs of these pages run as they are typed, and print what the page says.
import { match, ok } from "node:assert/strict";
import { join } from "node:path";
import { describe, it } from "node:test";
import { ROOT } from "../../support/root.ts";
import { Reader, stepsOf, type Typed, textOf } from "./programs.ts";

function firstExampleOf(page: string, heading?: string): string {
  const program = /^```ts\n(.*?)^```$/ms.exec(textOf(page, heading))?.[1];
  ok(program !== undefined, `${page} has no example`);
  return program;
}

describe("programs print what their page says", { concurrency: 1 }, () => {
  for (const page of [
    "docs/start/five-minutes.md",
    "docs/guides/instead-of.md",
    "docs/start/development.md",
    "docs/start/service.md",
    "docs/guides/access.md",
    "docs/guides/jobs.md",
    "docs/guides/services.md",
    "docs/guides/streams.md",
  ]) {
    it(page, async () => {
      await using reader = await Reader.open();
      await reader.follow(stepsOf(page));
    });
  }

  it("the README's class can replace its first definition", async () => {
    const [saved, typed] = stepsOf("README.md");
    ok(saved !== undefined && "file" in saved && typed !== undefined && "printed" in typed);
    const definition = firstExampleOf("README.md", "The same counter as a class");
    const program = saved.program.replace(/^const Counter = .*?^\}\);$/ms, definition);
    ok(program.includes("defineClassMachine"));
    await using reader = await Reader.open();
    await reader.follow([
      { file: "visits.mjs", program },
      { ...typed, command: typed.command.replaceAll("--import tsx visits.mts", "visits.mjs") },
    ]);
  });

  for (const [page, output] of [
    ["docs/guides/locks.md", /^\d+$/],
    ["docs/guides/sqlite.md", /^\[ \{ item: 'tea' \} \]$/],
  ] as const) {
    it(`the first example of ${page}`, async () => {
      await using reader = await Reader.open();
      await reader.save("first.mjs", firstExampleOf(page));
      const [line = ""] = await reader.type({ command: "node first.mjs || echo failed", printed: [output.source] });
      match(line, output);
    });
  }

  it("the orders of the workflow reach their ends, and the live view follows them", async () => {
    const page = "docs/guides/workflows.md";
    const [orders, payments, ...typed] = stepsOf(page, "An order");
    ok(orders !== undefined && "file" in orders && payments !== undefined && "file" in payments);
    const view = /^```typescript\n(.*?)^```$/ms.exec(textOf(page, "A live view"))?.[1];
    const render = `const render = (all) => all.get("soup") === "refunded" && console.log([...all].join(" "));`;
    const program = orders.program.replace("const events", `${render} void (async () => { ${view} })();\n$&`);
    await using reader = await Reader.open();
    // Saving a program strips its types, so it needs no tsx.
    await reader.follow([
      { file: "orders.mjs", program },
      { ...payments, file: "payments.mjs" },
      ...(typed as Typed[]).map(({ command, printed }) => ({
        command: command.replace(/npx tsx (\w+)\.mts/, "node $1.mjs"),
        printed: printed.length === 0 ? [] : [...printed, "pizza,accepted caviar,charge declined soup,refunded"],
      })),
    ]);
  });

  it("the guide's state machines page their orders, and copy them into SQLite", async () => {
    const page = "docs/guides/state.md";
    const paging = `import { localMachine } from ${JSON.stringify(join(ROOT, "src/testing/index.ts"))};
      const orders = localMachine(Orders);
      for (const item of "abcde") orders.execute({ place: item });
      for (let after = 0; after !== undefined; ) {
        const { page, next } = orders.query({ page: { after, limit: 2 } });
        console.log(page.map(({ item }) => item).join(""));
        after = next;
      }`;
    const copying = `for (const status of ["paid", "delivered"]) await orders.execute({ move: { id: "tea", status } });
      const statusOf = async () => (await db.query("SELECT status FROM orders")).rows[0]?.status;
      while ((await statusOf()) !== "delivered") await network.clock.sleep(20);
      await jobs.collection(Changes).run({ id: "tea", status: "paid", position: 1 });
      console.log(await statusOf());
      await network.close();`;
    await using reader = await Reader.open();
    await reader.follow([
      { file: "paging.mjs", program: firstExampleOf(page, "Listing and paging") + paging },
      { command: "node paging.mjs", printed: ["ab", "cd", "e"] },
      { file: "copying.mjs", program: firstExampleOf(page, "Copying the state into SQLite") + copying },
      { command: "node copying.mjs", printed: ["delivered"] },
    ]);
  });

  it("the class without a pause passes `checkMachine`", async () => {
    const testing = JSON.stringify(join(ROOT, "src/testing/index.ts"));
    const commands = "(random) => ({ id: String(Math.floor(random() * 300)), cents: 5 })";
    const check = `import { checkMachine } from ${testing}; checkMachine(machine, { commands: ${commands} });`;
    await using reader = await Reader.open();
    await reader.follow([
      { file: "bank.mjs", program: firstExampleOf("docs/reference/groups.md", "Snapshots without a pause") + check },
      { command: "node bank.mjs && echo passed || echo failed", printed: ["passed"] },
    ]);
  });

  it("the quick start's server survives the loss of its quorum", async () => {
    const [saved, started] = stepsOf("docs/start/five-minutes.md");
    ok(saved !== undefined && "file" in saved && started !== undefined);
    const request = { command: "curl localhost:8003 || echo crashed", printed: ["the request was not confirmed"] };
    await using reader = await Reader.open();
    await reader.follow([
      { ...saved, program: saved.program.replace('execute("add")', 'execute("add", { timeoutMs: 100 })') },
      started,
      { command: "kill -9 %1 %2", printed: [] },
      request,
      request,
    ]);
  });
});
