// Reads the manifests and systemd units in examples/.
import { equal, ok } from "node:assert/strict";
import { readFileSync } from "node:fs";
import { ROOT } from "../../support/root.ts";

export type Yaml = string | Yaml[] | { [key: string]: Yaml };

/** The part of YAML that manifests are written in: maps and lists by indentation, plain and quoted scalars, one-line lists. */
export function parseYaml(text: string): Yaml {
  const lines = text
    .split("\n")
    .filter((line) => line.trim() !== "" && !line.trim().startsWith("#"))
    .map((line) => ({ indent: line.length - line.trimStart().length, text: line.trim() }));
  const value = block(lines, 0);
  equal(lines.length, 0, `all of it was read, but for ${lines[0]?.text}`);
  return value;
}

type Line = { indent: number; text: string };

function block(lines: Line[], indentMin: number): Yaml {
  const [first] = lines;
  ok(first !== undefined && first.indent >= indentMin, "a value");
  const { indent } = first;
  if (first.text.startsWith("- ")) {
    const list: Yaml[] = [];
    while (lines[0]?.indent === indent && lines[0].text.startsWith("- ")) {
      // What follows the dash is a nested block, indented by two more columns.
      lines[0] = { indent: indent + 2, text: lines[0].text.slice(2) };
      const isMap = /^[\w-]+:( |$)/.test(lines[0].text);
      list.push(isMap ? block(lines, indent + 2) : scalar(lines.shift()?.text ?? ""));
    }
    return list;
  }
  const map: { [key: string]: Yaml } = {};
  while (lines[0]?.indent === indent) {
    const [, key = "", rest = ""] = /^([\w-]+):(?: (.*))?$/.exec(lines[0].text) ?? [];
    ok(key !== "" && !(key in map), `a key, once: ${lines[0].text}`);
    lines.shift();
    map[key] = rest === "" ? block(lines, indent + 1) : scalar(rest);
  }
  return map;
}

function scalar(text: string): Yaml {
  const list = /^\[(.*)\]$/.exec(text)?.[1];
  if (list !== undefined) return (list.match(/"[^"]*"|[^,\s][^,]*/g) ?? []).map(scalar);
  return text.replace(/^"(.*)"$/, "$1");
}

/** By path, such as `spec.containers.0.name`. */
export function at(value: Yaml | undefined, path: string): Yaml | undefined {
  return path.split(".").reduce<Yaml | undefined>((inner, key) => (inner as { [key: string]: Yaml })?.[key], value);
}

export type Variables = Readonly<Record<string, string>>;

export const read = (path: string): string => readFileSync(`${ROOT}/${path}`, "utf8");

/** Objects of a Kubernetes manifest, by their kind and name. */
export function readObjects(path: string): ReadonlyMap<string, Yaml> {
  const objects = read(path).split("\n---\n").map(parseYaml);
  return new Map(objects.map((object) => [`${at(object, "kind")} ${at(object, "metadata.name")}`, object]));
}

export function variablesOf(pods: Yaml | undefined, container = CONTAINER): Variables {
  const variables = at(pods, `${container}.env`) as Yaml[];
  // What has neither a value nor a field comes from a Secret.
  const valueIn = (variable: Yaml) =>
    at(variable, "value") ??
    at(variable, "valueFrom.fieldRef.fieldPath") ??
    "a secret of thirty-two characters or more";
  return Object.fromEntries(variables.map((variable) => [at(variable, "name"), valueIn(variable)]));
}

export function readUnit(path: string): ReadonlyMap<string, readonly string[]> {
  const settings = new Map<string, string[]>();
  for (const line of read(path).split("\n")) {
    if (/^(#.*|\[(Unit|Service|Install)\]|)$/.test(line)) continue;
    const [, key = "", value = ""] = /^(\w+)=(.+)$/.exec(line) ?? [];
    ok(key !== "", `a setting: ${line}`);
    settings.set(key, [...(settings.get(key) ?? []), value]);
  }
  return settings;
}

export const CONTAINER = "spec.template.spec.containers.0";
