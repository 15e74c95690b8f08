import { deepEqual, equal, match } from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { misspellingIn, VARIABLE_NAMES } from "./variable-names.ts";

test("a typo in a variable's name is reported with the right name, and without the value", () => {
  const typos = {
    MOSAIK_DATADIR: "MOSAIK_DATA_DIR",
    MOSAIC_DATA_DIR: "MOSAIK_DATA_DIR",
    "MOSAIK_DATA_DIR ": "MOSAIK_DATA_DIR",
    mosaik_data_dir: "MOSAIK_DATA_DIR",
    MOSAIK_BOOSTRAP: "MOSAIK_BOOTSTRAP",
    MOSAIK_SECERT: "MOSAIK_SECRET",
    MOSAIK_SECRETSFILE: "MOSAIK_SECRETS_FILE",
    MOSAIK_GROUP_REQUIRE_KEY_FILE: "MOSAIK_GROUP_REQUIRE_KEYS_FILE",
  };
  for (const [typo, meant] of Object.entries(typos))
    equal(misspellingIn({ [typo]: "hunter2" }), `unknown variable \`${typo}\`: rename it to ${meant}, or remove it`);
});

test("a byte order mark in front of a name is reported", () => {
  for (const name of ["MOSAIK_DATA_DIR", "NODE_ENV"])
    match(misspellingIn({ [`\ufeff${name}`]: "x" }) ?? "", new RegExp(`^${name} has a byte order mark`));
});

test("the variables of Kubernetes and of applications are ignored", () => {
  const services = ["MOSAIK", "MOSAIK_RELAY", "MOSAIK_BOOTSTRAP", "MOSAIK_S3"].flatMap((service) =>
    ["PORT", "SERVICE_HOST", "SERVICE_PORT", "PORT_7000_TCP", "PORT_7000_TCP_ADDR"].map((end) => `${service}_${end}`),
  );
  const own = ["URL", "TOKEN", "TERM", "NODE", "REGION", "SECRET_2", "SECRET_OLD", "LISTEN_A"].map(
    (end) => `MOSAIK_${end}`,
  );
  for (const name of [...VARIABLE_NAMES, ...services, ...own, "\ufeffPORT", "NODE_ENVS"])
    equal(misspellingIn({ [name]: "x" }), undefined, name);
});

test("a name in lower case is fine where the system ignores case", () => {
  equal(misspellingIn({ mosaik_data_dir: "data", MOSAIK_DATA_DIR: "data" }), undefined);
});

test("every variable that the source reads by name is listed", () => {
  const root = join(import.meta.dirname, "..");
  const read = readdirSync(root, { recursive: true, encoding: "utf8" })
    .filter((path) => /^(settings|network|cli|backup).*(?<!\.test)\.ts$/.test(path))
    .flatMap((path) => readFileSync(join(root, path), "utf8").match(/(?<=")MOSAIK_\w+[^_\W](?=")/g) ?? []);
  // The rest are prefixes, and one that a command sets for its own child processes.
  const unlisted = [...new Set(read)].filter((name) => !VARIABLE_NAMES.includes(name)).sort();
  deepEqual(unlisted, ["MOSAIK_GROUP_REQUIRE", "MOSAIK_GUARDS", "MOSAIK_REQUIRE", "MOSAIK_TICKET"]);
});
