import { deepEqual, ok } from "node:assert/strict";
import { test } from "node:test";
import MiniSearch from "minisearch";
import { BASE } from "../paths.mjs";
import { redisCommands, termsBySection } from "../search-terms.mjs";
import { index } from "./built-site.mjs";

/** Each with the pages of docs/ that answer it. */
const QUESTIONS = [
  ["How do I run a task on only one instance?", "guides/leader", "guides/locks"],
  ["How do I run a job every night at 3am?", "guides/jobs"],
  ["What happens to a job when its worker crashes?", "guides/jobs"],
  ["How do I limit how many jobs run at the same time?", "guides/jobs"],
  ["How can I make a key expire after an hour?", "guides/collections"],
  ["Why does get return an old value after a write?", "guides/collections", "guides/instead-of"],
  ["How do I update two keys atomically?", "guides/collections"],
  ["How do I get notified when a key changes?", "guides/collections"],
  ["What is the equivalent of SETNX?", "guides/instead-of"],
  ["What happens if the process that holds a lock dies?", "guides/locks"],
  ["How do I send a message to all processes?", "guides/topics"],
  ["How do I call a function on another node?", "guides/services"],
  ["Can I use it from AWS Lambda?", "guides/clients"],
  ["Which ports do I need to open?", "guides/networking"],
  ["How do nodes find each other?", "guides/networking"],
  ["How do I change the secret without downtime?", "guides/access"],
  ["Is my data lost when all processes restart?", "operating/disks", "start/five-minutes"],
  ["What do I do when the disk is full?", "operating/disks"],
  ["Two of my three servers are gone, how do I recover?", "operating/quorum-loss"],
  ["Can I run with only two replicas?", "operating/deploy"],
  ["How large can a value be?", "operating/limits"],
  ["How do I turn off the logs?", "operating/logging"],
  ["How do I test my code without a cluster?", "guides/testing"],
  ["Does it work on Windows?", "reference/package"],
];

/** What the search box shows, as paths such as `docs/guides/jobs#schedules`. */
function search(query) {
  return index
    .search(query)
    .slice(0, 16)
    .map(({ id }) => id.slice(BASE.length).replace(".html", ""));
}

/** @param expected - pairs of a query and the page or section that must come first */
function checkFirst(expected) {
  const wrong = expected.flatMap(([query, target]) => {
    const [first = "nothing"] = search(query);
    return first === target || first.startsWith(`${target}#`) ? [] : [`"${query}" finds ${first}, not ${target}`];
  });
  deepEqual(wrong, []);
}

test("every term of search-terms.mjs finds its section first", () => {
  checkFirst([...termsBySection()].flatMap(([section, terms]) => terms.map((term) => [term, section])));
});

test("every command of the Redis table finds the table first, or the guide to its subject", () => {
  const commands = redisCommands();
  ok(["GET", "INCRBY", "XREADGROUP"].every((command) => commands.includes(command)));
  checkFirst(
    commands.map((name) => [name, name === "TTL" ? "docs/guides/collections" : "docs/guides/instead-of#redis"]),
  );
});

test("other spellings, unfinished words, typos and names from the API find their page first", () => {
  checkFirst([
    ["Pub/Sub", "docs/guides/topics"],
    ["SETNX", "docs/guides/instead-of"],
    ["SQL", "docs/guides/sqlite"],
    ["xadd", "docs/guides/instead-of"],
    ["healthcheck", "docs/operating/monitoring"],
    ["rate limiting", "docs/guides/adapters"],
    ["dead-letter queues", "docs/guides/jobs"],
    ["leaderb", "docs/guides/collections"],
    ["kubernets", "docs/operating/kubernetes"],
    ["ReplicatedMap", "api/mosaik/interfaces/ReplicatedMap"],
  ]);
});

test("a question finds its answer within three pages", () => {
  const unanswered = QUESTIONS.flatMap(([question, ...answers]) => {
    const pages = [...new Set(search(question).map((section) => section.split("#")[0]))].slice(0, 3);
    return answers.some((answer) => pages.includes(`docs/${answer}`))
      ? []
      : [`"${question}" finds ${pages.join(", ")}`];
  });
  deepEqual(unanswered, []);
});

test("search leaves out the internals", () => {
  const ids = index.search(MiniSearch.wildcard, { boostDocument: undefined }).map(({ id }) => id);
  ok(ids.length > 0);
  deepEqual(
    ids.filter((id) => id.includes("/docs/internals/")),
    [],
  );
});
