import { deepEqual, equal, match, notEqual, ok } from "node:assert/strict";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe, it } from "node:test";
import { codePoint } from "../../test/support/code-point.ts";
import fc from "../../test/support/property.ts";
import { LIMITS } from "../env/index.ts";
import { realFileSystem } from "../storage/index.ts";
import { fileNameOf, RestoreFolder } from "./restore-folder.ts";

describe("the name of a group as the name of a file", () => {
  it("is short and plain, and leads to no other folder", () => {
    equal(fileNameOf("orders-2_eu"), "orders-2_eu");
    equal(fileNameOf("../Orders"), "%2e%2e%2f%4frders");
    const name = fc.string({ unit: codePoint, minLength: 1, maxLength: LIMITS.nameBytesMax });
    fc.assert(fc.property(name, (group) => match(fileNameOf(group), /^[a-z0-9_%-]{1,200}$/)));
  });

  it("differs for each group, also where upper and lower case are one", () => {
    const name = fc.string({ unit: fc.constantFrom("a", "A", ".", "%", "/", "2", "é"), maxLength: 100 });
    fc.assert(
      fc.property(name, name, (a, b) => a === b || fileNameOf(a).toLowerCase() !== fileNameOf(b).toLowerCase()),
    );
    notEqual(fileNameOf("é".repeat(128)), fileNameOf(`${"é".repeat(127)}ê`));
  });
});

describe("a folder with backups", () => {
  const dataDir = mkdtempSync(join(tmpdir(), "mosaik-restore-"));
  after(() => rmSync(dataDir, { recursive: true }));

  it("lists the pending backups of other groups by name", async () => {
    const folder = new RestoreFolder(realFileSystem(), mkdtempSync(join(dataDir, "list-")));
    deepEqual(await folder.listExcept([]), []);
    await realFileSystem().makeDirectory(folder.path);
    const long = "é".repeat(128);
    for (const group of ["Bücher/eu", long]) writeFileSync(folder.pathOf(group), "");
    writeFileSync(`${folder.pathOf("bus")}.refused`, "");
    deepEqual(await folder.listExcept([long]), [{ group: "Bücher/eu", path: folder.pathOf("Bücher/eu") }]);
    deepEqual(await folder.listExcept(["Bücher/eu"]), [{ group: fileNameOf(long), path: folder.pathOf(long) }]);
  });

  it("keeps each until it is removed or quarantined, and reports when one is replaced", async () => {
    const folder = new RestoreFolder(realFileSystem(), dataDir);
    equal(await folder.find("orders"), undefined);
    await realFileSystem().makeDirectory(folder.path);
    const bytes = Buffer.alloc(700_000, "abc");
    writeFileSync(folder.pathOf("orders"), bytes);
    const found = await folder.find("orders");
    ok(found);
    const pieces: Uint8Array[] = [];
    for await (const piece of found.read()) pieces.push(piece);
    ok(Buffer.concat(pieces).equals(bytes));

    writeFileSync(folder.pathOf("orders"), Buffer.alloc(700_000, "abd"));
    const replaced = await folder.find("orders");
    notEqual(replaced?.version, found.version);
    const aside = await replaced?.setAside();
    equal(readFileSync(aside as string, "utf8").slice(0, 3), "abd");
    equal(await folder.find("orders"), undefined);

    writeFileSync(folder.pathOf("jobs"), bytes);
    await (await folder.find("jobs"))?.remove();
    equal(readdirSync(folder.path).join(), "orders.refused");
  });

  it("reports when a SQLite file is replaced by one of the same size and ending", async () => {
    let modifiedMs = 1;
    const folder = new RestoreFolder(realFileSystem(), dataDir, async () => modifiedMs);
    await realFileSystem().makeDirectory(folder.path);
    writeFileSync(folder.pathOf("shop"), "SQLite format 3\0".padEnd(4_096));
    const found = await folder.find("shop");
    equal((await folder.find("shop"))?.version, found?.version);
    modifiedMs++;
    notEqual((await folder.find("shop"))?.version, found?.version);
  });
});
