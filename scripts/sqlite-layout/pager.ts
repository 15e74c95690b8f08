/** The experiments on the B-tree, the pager, its savepoints and its cache. */
import { MemoryFiles } from "../../src/sqlite/file/memory-files.ts";
import { type Native, Sandbox } from "../../src/sqlite/sql/sandbox.ts";
import { offsetsIn, PAGE_BYTES, type Probe, type Search } from "./probe.ts";

/** How far each struct is searched. */
const BYTES = { database: 16, handle: 32, tree: 128, pager: 320, savepoint: 48, cache: 96, setHeader: 32 };
const [FCNTL_FILE_POINTER, CONFIG_GETPCACHE2] = [7, 19];
/** The public `sqlite3_pcache_methods2`. */
const CACHE_METHODS = { fetch: 28, unpin: 32, bytes: 52 };
/** `a` and `b` have one page each, and `filler` sets the size of the database. */
const SCHEMA = `CREATE TABLE a (n); CREATE TABLE b (n); CREATE TABLE filler (bytes);
  INSERT INTO a VALUES (2); INSERT INTO b VALUES (2)`;
/** Too many pages for a bitmap. */
const MANY_PAGES = 10_000;

function treeOf(probe: Probe, search: Search): number {
  const path = ["CONNECTION.databases", "PATH_TO_TREE.0", "PATH_TO_TREE.1"];
  return path.reduce((at, name) => probe.word(at + search.get(name)), probe.db);
}

const pagerOf = (probe: Probe, search: Search): number => probe.word(treeOf(probe, search) + search.get("TREE.pager"));

/** Adds a row whose overflow pages bring the database to exactly this size. */
function growTo(probe: Probe, pages: number): void {
  const bytes = (pages - probe.number("PRAGMA page_count")) * (PAGE_BYTES - 4) + 100;
  probe.run(`INSERT INTO filler VALUES (zeroblob(${bytes}))`);
  const count = probe.number("PRAGMA page_count");
  if (count !== pages) throw new Error(`the database must grow to ${pages} pages, got ${count}`);
}

/** Runs `inspect` in a savepoint that starts with this many pages, and rolls everything back. */
function inSavepoint<T>(probe: Probe, pages: number, inspect: () => T): T {
  probe.run("BEGIN");
  growTo(probe, pages);
  probe.run("SAVEPOINT first; UPDATE a SET n = n + 1");
  const result = inspect();
  probe.run("ROLLBACK");
  return result;
}

export function findTree(probe: Probe, search: Search): void {
  const { db } = probe;
  const { c } = probe.box;
  probe.run(SCHEMA);
  c.sqlite3_file_control(db, 0, FCNTL_FILE_POINTER, probe.out);
  const [file, name, fileSystem] = [probe.word(probe.out), c.sqlite3_db_filename(db, 0), c.sqlite3_vfs_find(0)];
  const isPager = (at: number): boolean =>
    probe.word(at) === fileSystem && probe.holds(at, BYTES.pager, file) && probe.holds(at, BYTES.pager, name);
  const leadsToPager = (at: number, [bytes, ...rest]: readonly number[]): boolean =>
    bytes === undefined ? isPager(at) : offsetsIn(bytes).some((offset) => leadsToPager(probe.word(at + offset), rest));
  const sizes = [BYTES.database, BYTES.handle, BYTES.tree];
  let struct = probe.word(db + search.get("CONNECTION.databases"));
  for (const [i, step] of ["PATH_TO_TREE.0", "PATH_TO_TREE.1", "TREE.pager"].entries()) {
    const found = search.find(step, offsetsIn(sizes[i]!), (keep) =>
      keep((offset) => leadsToPager(probe.word(struct + offset), sizes.slice(i + 1))),
    );
    struct = probe.word(struct + found);
  }
  const tree = treeOf(probe, search);
  search.find("TREE.freedPages", offsetsIn(BYTES.tree), (keep) => {
    probe.run("BEGIN");
    growTo(probe, 20);
    keep((offset) => probe.word(tree + offset) === 0);
    probe.run("DELETE FROM filler");
    keep((offset) => probe.holds(probe.word(tree + offset), BYTES.setHeader, 20));
    probe.run("COMMIT");
    keep((offset) => probe.word(tree + offset) === 0);
  });
}

export function findPager(probe: Probe, search: Search): void {
  probe.run(SCHEMA);
  const pager = pagerOf(probe, search);
  search.find("PAGER.pages", offsetsIn(BYTES.pager), (keep) => {
    for (const pages of [20, 31]) inSavepoint(probe, pages, () => keep((at) => probe.word(pager + at) === pages));
  });
  search.find("PAGER.savepointCount", offsetsIn(BYTES.pager), (keep) => {
    for (const [sql, count] of [
      ["BEGIN; UPDATE a SET n = n + 1", 0],
      ["SAVEPOINT first; SAVEPOINT second; SAVEPOINT third; UPDATE a SET n = n + 1", 3],
      ["RELEASE second", 1],
      ["ROLLBACK", 0],
    ] as const) {
      probe.run(sql);
      keep((offset) => probe.word(pager + offset) === count);
    }
  });
  const savepoints = search.find("PAGER.savepoints", offsetsIn(BYTES.pager), (keep) => {
    keep((offset) => probe.word(pager + offset) === 0);
    // A savepoint records the size of the database.
    for (const pages of [20, 31])
      inSavepoint(probe, pages, () => keep((at) => probe.holds(probe.word(pager + at), BYTES.savepoint, pages)));
  });
  search.find("SAVEPOINT_PAGES", offsetsIn(BYTES.savepoint), (keep) => {
    inSavepoint(probe, 20, () => {
      // The outermost savepoint must come first, so an inner one gets a set of a different size.
      growTo(probe, 31);
      probe.run("SAVEPOINT second; UPDATE b SET n = n + 1");
      keep((offset) => probe.holds(probe.word(probe.word(pager + savepoints) + offset), BYTES.setHeader, 20));
    });
  });
}

export function findPageSet(probe: Probe, search: Search): void {
  probe.run(SCHEMA);
  const savepoints = pagerOf(probe, search) + search.get("PAGER.savepoints");
  const field = (offset: number): number =>
    probe.word(probe.word(probe.word(savepoints) + search.get("SAVEPOINT_PAGES")) + offset);
  const bitOfA = 1 << (probe.number("SELECT rootpage FROM sqlite_schema WHERE name = 'a'") - 1);
  const rewriteFiller = (): void => probe.run("UPDATE filler SET bytes = randomblob(length(bytes))");
  const header = offsetsIn(BYTES.setHeader);
  const size = search.find("BITVEC.size", header, (keep) => {
    for (const pages of [20, MANY_PAGES]) inSavepoint(probe, pages, () => keep((offset) => field(offset) === pages));
  });
  const words = search.find("BITVEC.words", header, (keep) => {
    inSavepoint(probe, 20, () => keep((offset) => field(offset) === bitOfA));
  });
  search.find("BITVEC.count", header, (keep) => {
    inSavepoint(probe, MANY_PAGES, () => {
      keep((offset) => field(offset) === 1);
      probe.run("UPDATE a SET n = n + 1; UPDATE b SET n = n + 1");
      keep((offset) => field(offset) === 2);
    });
  });
  search.find("BITVEC.divisor", offsetsIn(words), (keep) => {
    inSavepoint(probe, MANY_PAGES, () => {
      keep((offset) => field(offset) === 0);
      // The hash table overflows, and becomes a list of sets whose size is the divisor.
      rewriteFiller();
      keep((offset) => field(offset) > 0 && field(offset) === probe.word(field(words) + size));
    });
  });
  const isBitmap = (pages: number): boolean => inSavepoint(probe, pages, () => field(words) === bitOfA);
  let [low, high] = [20, MANY_PAGES];
  while (high - low > 1) {
    const middle = (low + high) >> 1;
    if (isBitmap(middle)) low = middle;
    else high = middle;
  }
  const bits = search.find("BITVEC.bitmapSizeMax", [low], (keep) =>
    keep((pages) => isBitmap(pages) && !isBitmap(pages + 1)),
  );
  search.find("BITVEC.end", offsetsIn(2_048), (keep) => {
    inSavepoint(probe, bits, () => {
      keep((end) => field(end - 4) === 0);
      rewriteFiller();
      keep((end) => field(end - 4) === 0xffffffff && field(end) !== 0xffffffff);
    });
  });
}

/** SQLite reports its cache's methods only while it is shut down, so this uses a separate instance. */
function cacheMethodsOf(module: object): Buffer {
  const box = new Sandbox(module, new MemoryFiles());
  const methods = box.c.malloc(CACHE_METHODS.bytes);
  box.c.sqlite3_shutdown();
  const code = box.c.sqlite3__wasm_config_i(CONFIG_GETPCACHE2, methods);
  if (code !== 0) throw new Error(`SQLITE_CONFIG_GETPCACHE2 failed with code ${code}`);
  return box.bytes.subarray(methods, methods + CACHE_METHODS.bytes);
}

export function findCache(probe: Probe, search: Search): void {
  const { c } = probe.box;
  probe.run(SCHEMA);
  const pager = pagerOf(probe, search);
  const rootPage = probe.number("SELECT rootpage FROM sqlite_schema WHERE name = 'a'");
  const methods = cacheMethodsOf(probe.module);
  const addresses = probe.staticAddresses();
  const isTable = (at: number): boolean => methods.equals(probe.box.bytes.subarray(at, at + methods.length));
  let pages = 0;
  const findMethod = (name: string, offset: number, signature: string, accepts: Native): Native => {
    const copies = addresses.filter((at) => probe.word(at) === methods.readUInt32LE(offset) && isTable(at - offset));
    search.find(name, copies, (keep) => {
      // SQLite copies the defaults into its configuration, and calls through that copy.
      const configured = copies.find((at) => probe.callsThrough(at, signature, "SELECT * FROM a", accepts));
      keep((at) => copies.includes(at) && configured !== undefined && at !== configured);
    });
    return c.__indirect_function_table.get(methods.readUInt32LE(offset));
  };
  const fetch = findMethod("CACHE_METHODS.fetchAt", CACHE_METHODS.fetch, "iiii", (cache, page) => {
    pages = cache;
    return page === rootPage;
  });
  const unpin = findMethod("CACHE_METHODS.unpinAt", CACHE_METHODS.unpin, "viii", (cache) => cache === pages);
  const cacheOffset = search.find("PAGER.cache", offsetsIn(BYTES.pager), (keep) =>
    keep((offset) => [pager, pages].every((value) => probe.holds(probe.word(pager + offset), BYTES.cache, value))),
  );
  const cache = probe.word(pager + cacheOffset);
  search.find("CACHE.references", offsetsIn(BYTES.cache), (keep) => {
    const statements = ["a", "b"].map((table) => probe.prepare(`SELECT * FROM ${table}`));
    for (const [i, statement] of statements.entries()) {
      c.sqlite3_step(statement);
      // Each statement uses its table's page, and the transaction uses page 1.
      keep((offset) => probe.word(cache + offset) === i + 2);
    }
    for (const statement of statements) c.sqlite3_finalize(statement);
    keep((offset) => probe.word(cache + offset) === 0);
  });
  search.find("CACHE.pages", offsetsIn(BYTES.cache), (keep) => {
    keep((offset) => probe.word(cache + offset) === pages);
    const [doNotCreate, discard] = [0, 1];
    const page = fetch(pages, rootPage, doNotCreate);
    if (page !== 0) unpin(pages, page, discard);
    keep(() => page !== 0 && fetch(pages, rootPage, doNotCreate) === 0 && probe.number("SELECT n FROM a") === 2);
  });
}
