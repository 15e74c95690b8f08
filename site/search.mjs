// How search indexes and ranks the pages. VitePress sends these functions to the browser as text, so they can use no outer variables, except
// for those that only run while it builds the index.
import { termsBySection } from "./search-terms.mjs";

const FOR_CONTRIBUTORS = /^(docs\/internals|src|test|bench|scripts)\/|^(ARCHITECTURE|CONTRIBUTING)/;

/**
 * Splits a field into the terms of the index, or a query if there is no `field`. A word becomes its stem. A known term becomes `=` and its
 * stems without spaces, so that "dead letter" is one term, and "pub/sub" equals "pubsub". A term with capitals matches only as it is
 * written, because `GET` and `StateMachine` do not ask for the same as "get" and "state machine".
 */
function tokenize(text, field) {
  const fillers = new Set(
    `a about an and any are as at be by can could do does for from happen happens have how i if in into is it its me mosaik my of on or our
    should so that the their them there this to use using want way we what when where which who why will with would you your`.split(
      /\s+/,
    ),
  );
  const wordsOf = (phrase) => phrase.match(/[\p{L}\p{N}]+/gu) ?? [];
  // A stem is a prefix of its word, so that the excerpts can highlight it. NATS is not the plural of NAT.
  const stem = (word) =>
    word
      .toLowerCase()
      .replace(/(?<=..[^su])(?<!^nat)s$/, "")
      .replace(/(?<=...)(ing|ied|ed|ie|e|y)$/, "")
      .replace(/(?<=..)([bgmnpt])\1$/, "$1");
  const stemsOf = (words) => words.filter((word) => !fillers.has(word.toLowerCase())).map(stem);
  const termOf = (words) => `=${words.map(stem).join("")}`;

  if (field === "terms") {
    const terms = text.split("\n").filter((term) => term !== "");
    return terms.map((term) => (/[A-Z]/.test(term) ? `=${term}` : termOf(wordsOf(term))));
  }
  const words = wordsOf(text);
  if (field !== undefined) {
    const parts = words.map((word) => word.split(/(?<=[a-z])(?=[A-Z])/)).filter(({ length }) => length > 1);
    return stemsOf([...words, ...parts.flat()]);
  }
  const phrases = words.flatMap((_, at) => [1, 2, 3].map((length) => termOf(words.slice(at, at + length))));
  const names = words.filter((word) => /.[A-Z]/.test(word)).map((word) => `=${word}`);
  // The whole query comes first, for `boostTerm`, and the word that is being typed comes last, for `prefix`.
  return [`=${words.join("")}`, termOf(words), ...new Set([...names, ...phrases]), ...stemsOf(words)];
}

export const SEARCH_OPTIONS = {
  // A question has words that its answer lacks. A section still ranks higher for each word that it has.
  combineWith: "OR",
  prefix: (term, at, terms) => at === terms.length - 1 && !term.startsWith("="),
  fuzzy: (term) => (term.length >= 5 && !term.startsWith("=") ? 1 : false),
  weights: { prefix: 0.3, fuzzy: 0.1 },
  boost: { terms: 8, title: 1.5, titles: 2, text: 2 },
  // A known term decides if it is the whole query, and is only a hint within a sentence. Words that suit any page count little.
  boostTerm: (term, at) =>
    [60, 20][at] ??
    (/^(nod|cluster|process|data|run|get|set|mak|need|work|mean|up|man|much|long|one|all|not?)$/.test(term) ? 0.3 : 1),
  // Most readers want a guide, rather than a type or a release note with the same words.
  boostDocument: (id, term, { titles }) => {
    if (term.startsWith("=")) return 1;
    const weight = /\/docs\/(guides|operating)\//.test(id) ? 1 : /\/docs\/|README|SECURITY/.test(id) ? 0.7 : 0.2;
    return titles.length === 0 ? 1.3 * weight : weight;
  },
};

export const INDEX_OPTIONS = {
  fields: ["title", "titles", "text", "terms"],
  tokenize,
  processTerm: (term) => term,
};

/** The `search` option of the theme. */
export function searchConfig(base) {
  const terms = termsBySection();
  const extractField = (section, field) => {
    if (field !== "terms") return section[field];
    const [page, anchor] = section.id.slice(base.length).split(".html#");
    if (page.startsWith("api/") && section.titles.length === 0) return /^\w*[a-z][A-Z]\w*$/.exec(section.title)?.[0];
    return terms.get(section.titles.length === 0 ? page : `${page}#${anchor}`)?.join("\n");
  };
  return {
    provider: "local",
    options: {
      detailedView: true,
      miniSearch: { options: { ...INDEX_OPTIONS, extractField }, searchOptions: SEARCH_OPTIONS },
      _render: renderForIndex,
    },
  };
}

function renderForIndex(source, env, markdown) {
  if (FOR_CONTRIBUTORS.test(env.relativePath)) return "";
  // "Parameters" and "Returns" belong to their method, and are no results of their own.
  const text = env.relativePath.startsWith("api/") ? source.replace(/^#{4,} .*/gm, "") : source;
  const html = markdown.render(text, env);
  return env.frontmatter?.search === false ? "" : html;
}
