export default defineEventHandler(async (event) => {
  if (import.meta.prerender || !/^\/(livez|readyz)(\?|$)/.test(event.path)) return;
  return (await cluster()).health(toWebRequest(event));
});
