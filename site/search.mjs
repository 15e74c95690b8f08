/** How results are ranked. VitePress sends the function to the browser as text, so it can use no outer variables. */
export const SEARCH_OPTIONS = {
  combineWith: "AND",
  fuzzy: 0.2,
  maxFuzzy: 1,
  prefix: true,
  boost: { title: 4, text: 2, titles: 1 },
  // Most readers want a guide, rather than a type or a design note with the same words.
  boostDocument: (id, _term, { titles }) => {
    const isPageTitle = titles.length === 0;
    const weight = /\/docs\/(guides|operating)\//.test(id) ? 1 : /\/docs\/(start|reference)\//.test(id) ? 0.7 : 0.3;
    return isPageTitle ? 2 * weight : weight;
  },
};
